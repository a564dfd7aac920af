/**
 *   npm run test:package
 *
 * This second part installs the .deb on a virtual host whose kernel enforces MySQL's AppArmor profile, and runs one node
 * there. It also has the .rpm add its module to an SELinux policy. It needs root, debootstrap, qemu, an x86-64 machine, and
 * what `npm run package` needs.
 */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { mkdtempDisposableSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { ROOT, run } from '../../deploy/app-files.ts';
import { findProgram } from '../../node/process/launcher.ts';
import { eventually } from '../support/wait.ts';
import { stepsWith } from './steps.ts';
import { installDebian, VirtualHost } from './virtual-host.ts';

const CONFIG = '--config /etc/phxsql/node.toml';
const LOCAL_RULES = '/etc/apparmor.d/local/usr.sbin.mysqld';
const OWN_RULE = '/srv/exports/** rw,';
const AS_PHXSQL = 'setpriv --reuid phxsql --regid phxsql --clear-groups env HOME=/var/lib/phxsql';
const SLOWLY = { limitMs: 1_800_000, everyMs: 10_000 };

if (process.arch !== 'x64' || findProgram('qemu-system-x86_64') === null || findProgram('debootstrap') === null) {
  console.log('AppArmor and SELinux are NOT TESTED. That needs x86-64, qemu-system-x86 and debootstrap.');
  process.exit(0);
}

using work = mkdtempDisposableSync(join(tmpdir(), 'phxsql-apparmor-'));
const [root, shared] = [join(work.path, 'root'), join(work.path, 'shared')];
run(process.execPath, [join(ROOT, 'deploy', 'package.ts'), '--out', shared, '--format', 'deb,rpm']);
await installDebian(root);
await using host = new VirtualHost(root, shared);
process.once('SIGINT', async () => {
  await host[Symbol.asyncDispose]();
  work.remove();
  process.exit(130);
});

const LOGS = 'journalctl -n 30 -u phxsql@node; dmesg | grep DENIED | tail -20; tail /var/lib/phxsql/log/*.log';
const step = stepsWith(async () => (await host.attempt(`set +e; ${LOGS}`)).output);

const sql = (statements: string): Promise<string> =>
  host.run(
    `MYSQL_PWD=$(cat /etc/phxsql/root.password) mysql -h db1 -P 54321 -u root --connect-timeout=20 \
       --ssl-ca=/etc/phxsql/ca.pem --ssl-mode=VERIFY_IDENTITY -N -e '${statements}'`,
  );
const serving = (): Promise<string> => eventually('the node serves', () => sql('SELECT "yes"'), SLOWLY);

/** Returns the refusal that the unit has last logged, with its hint. */
function refusal(pattern: string): Promise<string> {
  const command = `journalctl -o cat -u phxsql@node | grep -A 1 '^phxsql: .*${pattern}' | tail -2`;
  return eventually('the refusal', () => host.run(command), SLOWLY);
}

/** Types the command that a hint gives. The host has no sudo, and root needs none. */
async function follow(said: string): Promise<void> {
  const [remedy] = /printf .*/.exec(said) ?? [];
  assert.ok(remedy !== undefined, said);
  await host.run(`sudo() { "$@"; }; ${remedy}`);
}

await step("The host boots with cgroup v2, and enforces MySQL's profile", async () => {
  await host.booted();
  assert.equal(await host.run('stat -f -c %T /sys/fs/cgroup'), 'cgroup2fs');
  assert.match(await host.run('cat /sys/kernel/security/apparmor/profiles'), /^\/usr\/sbin\/mysqld \(enforce\)$/m);
});

await step("The .deb adds its rules once, and keeps the operator's", async () => {
  await host.run(`printf '${OWN_RULE}' > ${LOCAL_RULES}; dpkg -i /shared/*.deb; dpkg-reconfigure phxsql`);
  const include = 'include if exists "/usr/share/phxsql/apparmor.rules"';
  assert.equal(await host.run(`cat ${LOCAL_RULES}`), `${OWN_RULE}\n${include}`);
});

await step('A node starts under the unit, and its confined mysqld commits over TLS', async () => {
  await host.run('phxsql init --hosts db1 --out prod');
  await host.run('cp -r prod/node-1 /etc/phxsql; chown -R phxsql: /etc/phxsql; systemctl enable --now phxsql@node');
  await serving();
  await sql('CREATE DATABASE shop; CREATE TABLE shop.orders (id INT PRIMARY KEY); INSERT INTO shop.orders VALUES (1)');
  assert.equal(
    await host.run('cat /proc/$(cat /var/lib/phxsql/run/mysqld.pid)/attr/current'),
    '/usr/sbin/mysqld (enforce)',
  );
});

await step('The confined mysqld clones its data for a backup', async () => {
  await host.run('install -d -o phxsql /srv/backups');
  await host.run(`cd /; ${AS_PHXSQL} phxsql backup create --to /srv/backups ${CONFIG}`);
});

await step('A folder that cannot hold a socket is refused', async () => {
  await host.run('systemctl stop phxsql@node; truncate -s 64M fat.img; mkfs.vfat fat.img');
  await host.run('mount -o loop,uid=phxsql,gid=phxsql,quiet fat.img /var/lib/phxsql/run; systemctl start phxsql@node');
  assert.match(await refusal('cannot hold a socket'), /named volume/);
  await host.run('systemctl stop phxsql@node; umount /var/lib/phxsql/run');
});

await step('A cluster on one machine is refused before it is created, with a remedy that works', async () => {
  await host.run('install -d -o phxsql /home/ann; printf "[mysqld]\\nno_such_option = 1\\n" > /home/ann/stop.toml');
  // These settings end the start at its next check, because three nodes are too much for this host.
  const start = `cd /home/ann; ${AS_PHXSQL} phxsql cluster start --settings stop.toml`;
  const { code, output } = await host.attempt(start);
  assert.notEqual(code, 0);
  assert.match(output, /AppArmor keeps \/usr\/sbin\/mysqld from \/home\/ann\/\.phxsql\./);
  assert.equal(await host.run('ls -A /home/ann'), 'stop.toml');
  await follow(output);
  assert.match((await host.attempt(start)).output, /no_such_option: MySQL .* says: unknown/);
});

await step("Another data_dir is refused with a remedy that works, also with Fedora's file capability", async () => {
  await host.run('setcap cap_sys_nice=ep /usr/sbin/mysqld');
  await host.run(`mkdir /data; mv /var/lib/phxsql '/data/my [node]'`);
  await host.run(`sed -i 's|^data_dir = .*|data_dir = "/data/my [node]"|' /etc/phxsql/node.toml`);
  const dropIns = '/etc/systemd/system/phxsql@node.service.d';
  await host.run(`mkdir ${dropIns}; printf '[Service]\\nReadWritePaths=/data\\n' > ${dropIns}/data.conf`);
  await host.run('systemctl daemon-reload; systemctl start phxsql@node');
  await follow(await refusal('AppArmor keeps /usr/sbin/mysqld from /data/my'));
  await serving();
  assert.equal(await sql('INSERT INTO shop.orders VALUES (2); SELECT SUM(id) FROM shop.orders'), '3');
  await host.run('systemctl stop phxsql@node');
});

await step('Removing the package takes its rules out of the profile, which stays enforced', async () => {
  await host.run('dpkg --remove phxsql');
  assert.doesNotMatch(await host.run(`cat ${LOCAL_RULES}`), /apparmor\.rules/);
  assert.equal(await host.run(`head -1 ${LOCAL_RULES}`), OWN_RULE);
  const opening = 'touch /var/lib/phxsql/my.cnf; mysqld --defaults-file=/var/lib/phxsql/my.cnf --print-defaults';
  assert.match((await host.attempt(opening)).output, /Failed to open/);
});

// This uses the folder from which the host's disk was made. No kernel loads the policy, which is Debian's.
await step('The .rpm adds its module to an SELinux policy, and removes it again', async () => {
  const inRoot = (command: string): string =>
    execFileSync('chroot', [root, 'sh', '-ec', command], { encoding: 'utf8', env: { PATH: '/usr/sbin:/usr/bin' } });
  inRoot(`DEBIAN_FRONTEND=noninteractive apt-get -qq install --no-install-recommends rpm policycoreutils
    cd /tmp; apt-get -qq download selinux-policy-default; dpkg --extract selinux-policy-default_*.deb /
    printf 'SELINUX=permissive\\nSELINUXTYPE=default\\n' > /etc/selinux/config
    semodule --noreload --install /usr/share/selinux/default/*.pp.bz2`);
  const label = (): string => inRoot('matchpathcon -n /var/lib/phxsql/mysql/db1-slow.log');
  // One of rpm's plugins needs a root that is a mount point.
  inRoot('rpm --noplugins --install --nodeps --nosignature /shared/*.rpm');
  assert.match(label(), /:phxsql_var_lib_t:/);
  inRoot('rpm --noplugins --erase phxsql; test ! -e /usr/share/phxsql');
  assert.match(label(), /:var_lib_t:/);
});
