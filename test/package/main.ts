/**
 *   npm run test:package
 *
 * Builds the packages and follows docs/INSTALL.md and docs/UPGRADE.md with them, offline, on three Debian hosts and an
 * administrator's machine. The steps build on each other, so the first failure ends the run. It needs Docker, and what
 * `npm run package` needs.
 */
import assert from 'node:assert/strict';
import { cpSync, mkdtempDisposableSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseSize } from '../../config/input/units.ts';
import { ROOT, run } from '../../deploy/app-files.ts';
import { memorySettings } from '../../mysqld/settings/memory-sizing.ts';
import { version } from '../../node/entry.ts';
import type { ClusterStatus } from '../../observe/status/status.ts';
import { eventually } from '../support/wait.ts';
import { Containers, HOST_MEMORY_GIB } from './containers.ts';
import { stepsWith } from './steps.ts';

const HOSTS = ['db1', 'db2', 'db3'];
const ADMIN = 'admin';
const CONFIG = '--config /etc/phxsql/node.toml';
const ARCH = process.arch === 'x64' ? 'amd64' : process.arch;
const deb = (release: number): string => `/shared/phxsql_${version()}-${release}_${ARCH}.deb`;

using shared = mkdtempDisposableSync(join(tmpdir(), 'phxsql-package-'));
await using hosts = new Containers();
process.once('SIGINT', async () => {
  await hosts[Symbol.asyncDispose]();
  shared.remove();
  process.exit(130);
});

const step = stepsWith(async () => (await hosts.attempt('db1', `phxsql events ${CONFIG}`)).output);

const onAll = (command: string): Promise<string[]> => Promise.all(HOSTS.map((host) => hosts.run(host, command)));
const supervisors = (): Promise<string[]> => onAll('systemctl show --value --property MainPID phxsql@node');
const sql = (host: string, statements: string): Promise<string> =>
  hosts.run(ADMIN, `mysql --defaults-file=client.cnf -h ${host} -N -e '${statements}'`);

/** Waits until all nodes serve, and returns the master's host and the epoch, which counts the changes of master. */
async function healthy(): Promise<Readonly<{ master: string; epoch: number }>> {
  const look = async (): Promise<ClusterStatus | null> => {
    const status = JSON.parse(await hosts.run('db1', `phxsql status --json --timeout 15 ${CONFIG}`)) as ClusterStatus;
    return status.nodes.every(({ serving }) => serving) ? status : null;
  };
  const status = await eventually('all nodes serve', look, { limitMs: 300_000, everyMs: 1000 });
  return { master: `db${status.master}`, epoch: status.epoch };
}

function play(release: number, files = 'prod'): string {
  const playbook = `/opt/phxsql-${version()}/deploy/ansible/site.yml`;
  return `LC_ALL=C.UTF-8 ANSIBLE_REMOTE_USER=root ansible-playbook -i db1,db2,db3 ${playbook} -e phxsql_package=${deb(release)} -e phxsql_files=${files}`;
}

async function assertPlayChangesNothing(release: number): Promise<void> {
  const before = await supervisors();
  const output = await hosts.run(ADMIN, play(release));
  assert.deepEqual(output.match(/changed=\d+/g), ['changed=0', 'changed=0', 'changed=0'], output);
  assert.deepEqual(await supervisors(), before);
}

/** Runs `body` under a writer, checks that no acknowledged row is lost, and prints the longest pause of writes. */
async function underWrites(body: () => Promise<void>): Promise<void> {
  await sql('db1', 'DELETE FROM shop.orders');
  await hosts.run(ADMIN, 'rm -f stop; : > ledger');
  const ledger = async (): Promise<number[][]> =>
    (await hosts.run(ADMIN, 'cat ledger')).split('\n').map((line) => line.split(' ').map(Number));
  const written = (since: number): Promise<unknown> =>
    eventually('a write', async () => (await ledger()).some(([, at = 0]) => at > since), { everyMs: 200 });
  const writer = hosts.attempt(ADMIN, `bash /shared/writer.sh ${HOSTS.join(' ')}`);
  try {
    await written(0);
    await body();
    await written(Date.now());
  } finally {
    await hosts.run(ADMIN, 'touch stop');
    await writer;
  }
  const rows = await ledger();
  const stored = new Set((await sql('db1', 'SELECT id FROM shop.orders')).split('\n').map(Number));
  assert.deepEqual(
    rows.filter(([id = 0]) => !stored.has(id)),
    [],
  );
  const gapMs = Math.max(...rows.slice(1).map(([, at = 0], i) => at - (rows[i]?.[1] ?? 0)));
  console.log(`  All ${rows.length} acknowledged rows are there. The longest time between two was ${gapMs} ms.`);
}

await step('The packages are built, and the hosts boot without Node.js', async () => {
  const build = [join(ROOT, 'deploy', 'package.ts'), '--out', shared.path];
  run(process.execPath, build);
  run(process.execPath, [...build, '--release', '2', '--format', 'deb']);
  cpSync(join(import.meta.dirname, 'writer.sh'), join(shared.path, 'writer.sh'));
  run('chmod', ['-R', 'a+rX', shared.path]);
  await hosts.boot([...HOSTS, ADMIN], shared.path);
  await onAll('! command -v node');
  const key = await hosts.run(ADMIN, "ssh-keygen -q -t ed25519 -N '' -f .ssh/id_ed25519; cat .ssh/id_ed25519.pub");
  await onAll(`mkdir -p .ssh; echo '${key}' > .ssh/authorized_keys`);
  await hosts.run(ADMIN, `ssh-keyscan ${HOSTS.join(' ')} > .ssh/known_hosts`);
});

await step('The .rpm installs, runs and leaves the data directory', async () => {
  // Debian's rpm does not know the packages that dpkg has installed, and ours is not signed.
  await hosts.run(ADMIN, 'rpm --install --nodeps --nosignature /shared/*.rpm');
  assert.equal(await hosts.run(ADMIN, 'setpriv --reuid phxsql env HOME=/var/lib/phxsql phxsql --version'), version());
  await hosts.run(ADMIN, 'rpm --erase phxsql; test ! -e /usr/lib/phxsql; test -d /var/lib/phxsql');
});

await step('The .tar.gz runs where it is unpacked, and writes the files of the hosts', async () => {
  await hosts.run(ADMIN, `tar -xzf /shared/phxsql-${version()}-linux-${ARCH}.tar.gz -C /opt`);
  await hosts.run(ADMIN, `ln -s /opt/phxsql-${version()}/bin/phxsql /usr/local/bin/`);
  await hosts.run(ADMIN, 'phxsql init --hosts db1,db2,db3 --out ./prod');
  const client =
    '[client]\\nuser=root\\nport=54321\\nconnect-timeout=20\\nssl-ca=prod/node-1/ca.pem\\nssl-mode=VERIFY_IDENTITY\\npassword=%s\\n';
  await hosts.run(ADMIN, `umask 077; printf '${client}' "$(cat prod/node-1/root.password)" > client.cnf`);
});

await step('The .deb brings the user, the unit, the manual page and completion, and starts nothing', async () => {
  await hosts.run('db1', `apt install -y ${deb(1)}`);
  assert.match(await hosts.run('db1', 'getent passwd phxsql'), /:\/var\/lib\/phxsql:\/usr\/sbin\/nologin$/);
  assert.equal(await hosts.run('db1', "systemctl list-units --all --no-legend 'phxsql*'"), '');
  assert.equal((await hosts.attempt('db1', 'systemctl is-enabled phxsql@node')).output, 'disabled');
  assert.equal(await hosts.run('db1', 'systemd-analyze verify phxsql@node.service'), '');
  assert.equal(await hosts.run('db1', 'dpkg --verify phxsql; find /usr/lib/phxsql ! -user root -o -perm /022'), '');
  assert.match(await hosts.run('db1', 'man phxsql'), /phxsql node restart[\s\S]*--new-data[\s\S]*FILES/);
  const complete = 'COMP_WORDS=(phxsql switch); COMP_CWORD=1; _phxsql; echo $COMPREPLY';
  assert.equal(await hosts.run('db1', `. /usr/share/bash-completion/completions/phxsql; ${complete}`), 'switchover');
});

await step('One node is started by hand, and Ansible completes the cluster', async () => {
  await hosts.run(ADMIN, 'scp -r prod/node-1 db1:/etc/phxsql');
  await hosts.run('db1', 'chown -R phxsql: /etc/phxsql; systemctl enable --now phxsql@node');
  await hosts.run(ADMIN, play(1));
  await healthy();
  await sql('db2', 'CREATE DATABASE shop; CREATE TABLE shop.orders (id INT PRIMARY KEY)');
});

await step('A second run of Ansible changes nothing', () => assertPlayChangesNothing(1));

await step("MySQL is sized for the host's memory", async () => {
  const { innodb_buffer_pool_size: pool, innodb_redo_log_capacity: redo } = memorySettings(HOST_MEMORY_GIB * 2 ** 30);
  const sizes = await sql('db1', 'SELECT @@innodb_buffer_pool_size, @@innodb_redo_log_capacity');
  assert.equal(sizes, `${parseSize(pool)}\t${parseSize(redo)}`);
  assert.match(await hosts.run('db1', 'phxsql doctor --all'), /^ok +memory/m);
});

await step('logrotate rotates the slow query log', async () => {
  await hosts.run('db1', `phxsql config set slow_query_log=ON ${CONFIG}`);
  const log = '/var/lib/phxsql/mysql/db1-slow.log';
  await eventually('the slow query log', () => hosts.run('db1', `test -s ${log} && echo there`), { everyMs: 500 });
  await hosts.run('db1', 'logrotate --force /etc/logrotate.d/phxsql');
  assert.match(await hosts.run('db1', `zcat ${log}.1.gz`), /mysqld/);
});

await step('Ansible refuses a faulty node.toml, and the files of another cluster', async () => {
  const state = (): Promise<string[]> =>
    onAll("find /etc/phxsql -type f ! -name '*~' | sort | xargs sha256sum; systemctl show -p MainPID phxsql@node");
  const before = await state();
  await hosts.run(ADMIN, "cp -a prod typo; sed -i 's/^memory/memroy/' typo/node-*/node.toml");
  await hosts.run(ADMIN, 'phxsql init --hosts db1,db2,db3 --out ./other');
  for (const [files, reason] of [
    ['typo', /did you mean memory/],
    ['other', /another secret/],
  ] as const) {
    const { code, output } = await hosts.attempt(ADMIN, play(1, files));
    assert.notEqual(code, 0);
    assert.match(output, reason);
  }
  assert.deepEqual(await state(), before);
});

await step('An upgrade of the package restarts nothing', async () => {
  const { master } = await healthy();
  const before = await supervisors();
  assert.match(await hosts.run(master, `apt install -y ${deb(2)}`), /The node was not restarted/);
  assert.deepEqual(await supervisors(), before);
});

await step('Ansible upgrades one node at a time, with the master last', async () => {
  const before = await healthy();
  await underWrites(async () => void (await hosts.run(ADMIN, play(2))));
  const installed = await onAll('dpkg-query --show phxsql');
  assert.deepEqual(installed, Array(3).fill(`phxsql\t${version()}-2`));
  // The kernel marks the program of a process that still runs the file of the old package.
  const programs = await onAll(
    'setpriv --reuid phxsql --regid phxsql --clear-groups readlink /proc/$(systemctl show --value -p MainPID phxsql@node)/exe',
  );
  assert.deepEqual(programs, Array(3).fill('/usr/lib/phxsql/node/bin/node'));
  const started = (await onAll('systemctl show --value -p ExecMainStartTimestampMonotonic phxsql@node')).map(Number);
  assert.equal(HOSTS[started.indexOf(Math.max(...started))], before.master);
  assert.equal((await healthy()).epoch, before.epoch + 1, 'The master changes once.');
  await assertPlayChangesNothing(2);
});

await step('Ansible applies a changed node.toml, and doctor warns of the small buffer pool', async () => {
  const mysqlds = (): Promise<string[]> => onAll(`grep -o '"mysqld":[0-9]*' /var/lib/phxsql/run/pids.json`);
  const [before, units] = [await mysqlds(), await supervisors()];
  await hosts.run(ADMIN, `sed -i '/^memory = /d' prod/node-3/node.toml; ${play(2)}`);
  assert.deepEqual(
    (await mysqlds()).map((pid, i) => pid === before[i]),
    [true, true, false],
  );
  assert.deepEqual(await supervisors(), units);
  await assertPlayChangesNothing(2);
  assert.match(await hosts.run('db3', `phxsql doctor ${CONFIG}`), /^warning +memory: .*128 MiB of 4\.0 GiB/m);
});

await step('systemctl stop of the master switches over first', async () => {
  const { master } = await healthy();
  const other = HOSTS.find((host) => host !== master) as string;
  await underWrites(async () => {
    await hosts.run(master, 'systemctl stop phxsql@node');
    assert.equal(await hosts.run(master, 'systemctl show --value -p Result phxsql@node'), 'success');
    const status = JSON.parse(await hosts.run(other, `phxsql status --json --timeout 15 ${CONFIG}`)) as ClusterStatus;
    assert.match(status.mastership?.why ?? '', /^switchover/);
    await hosts.run(master, 'systemctl start phxsql@node');
    await healthy();
  });
});

await step('Hosts that all boot without their disks wait for them', async () => {
  const before = await sql('db1', 'SELECT COUNT(*) FROM shop.orders');
  await onAll('systemctl stop phxsql@node');
  await onAll('mkdir /var/lib/phxsql/.disk; mv /var/lib/phxsql/* /var/lib/phxsql/.disk; systemctl start phxsql@node');
  for (const host of HOSTS) {
    const waits = new RegExp(`Node ${host.at(-1)} does not vote: .*has been in a cluster`);
    const look = async (): Promise<boolean> =>
      waits.test((await hosts.attempt(host, `phxsql doctor ${CONFIG}`)).output);
    await eventually(`${host} waits for its cluster`, look, { everyMs: 1000 });
  }
  await onAll('systemctl stop phxsql@node; cd /var/lib/phxsql; rm -r ./*; mv .disk/* .; rmdir .disk');
  await onAll('systemctl start phxsql@node');
  await healthy();
  assert.equal(await sql('db1', 'SELECT COUNT(*) FROM shop.orders'), before);
  assert.match(await hosts.run('db1', `phxsql doctor --all ${CONFIG}`), /^ok +founded/m);
});

await step('Removing and purging stop the node and keep its data, and it returns with that data', async () => {
  const uuid = await hosts.run('db2', 'cat /var/lib/phxsql/mysql/auto.cnf');
  await hosts.run('db2', 'apt remove -y phxsql');
  assert.equal((await hosts.attempt('db2', 'systemctl is-active phxsql@node')).output, 'inactive');
  const files = (): Promise<string> =>
    hosts.run('db2', "find /var/lib/phxsql /etc/phxsql -printf '%p %s %u\\n' | sort");
  const before = await files();
  assert.match(before, /shop\/orders\.ibd \d+ phxsql/);
  await hosts.run('db2', 'apt purge -y phxsql');
  assert.equal(await files(), before);
  assert.equal(await hosts.run('db2', "find /usr /etc/systemd /etc/logrotate.d -name '*phxsql*'"), '');
  await hosts.run(ADMIN, play(2));
  await healthy();
  assert.equal(await hosts.run('db2', 'cat /var/lib/phxsql/mysql/auto.cnf'), uuid);
  await hosts.run('db1', `phxsql verify ${CONFIG}`);
});
