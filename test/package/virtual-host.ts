/** Runs a Debian host under qemu, for what containers cannot have: a kernel of its own, with AppArmor. It has no network. */
import { type ChildProcessByStdio, spawn } from 'node:child_process';
import { once } from 'node:events';
import { cpSync, globSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { createInterface } from 'node:readline';
import type { Readable, Writable } from 'node:stream';
import { machineMirror } from '../../config/install/machine-sources.ts';
import { run } from '../../deploy/app-files.ts';
import type { Said } from './containers.ts';

/** qemu emulates the processor, so that the test also runs on a machine that is virtual itself. That is slow. */
const ANSWER_MS_MAX = 15 * 60_000;
const PACKAGES =
  'systemd udev dbus apparmor dosfstools libcap2-bin initramfs-tools linux-image-cloud-amd64 mysql-server-core';

/**
 * The package mysql-server has the AppArmor profile, which is Ubuntu's too. Only that is taken from it, because its
 * installation would start a server. The other profiles and the masked units would only slow the boot.
 */
const INSTALL = `
  export DEBIAN_FRONTEND=noninteractive TMPDIR=/tmp
  apt-get -qq -o Acquire::Check-Valid-Until=false update
  apt-get -qq -o Dpkg::Options::=--force-confold install --no-install-recommends ${PACKAGES} mysql-client-core >/dev/null
  find /etc/apparmor.d -maxdepth 1 -type f -delete
  cd /tmp && apt-get -qq download mysql-server
  dpkg --fsys-tarfile mysql-server_*.deb | tar -x -C / ./etc/apparmor.d/usr.sbin.mysqld
  touch /etc/apparmor.d/local/usr.sbin.mysqld
  apt-get clean
  systemctl mask ldconfig.service systemd-journal-catalog-update.service getty.target apt-daily.timer
  systemctl enable commands.service`;

const FILES: Readonly<Record<string, string>> = {
  'usr/sbin/policy-rc.d': '#!/bin/sh\nexit 101\n',
  'etc/dpkg/dpkg.cfg.d/no-sync': 'force-unsafe-io\n',
  'etc/initramfs-tools/conf.d/small': 'MODULES=list\n',
  'etc/initramfs-tools/modules': 'virtio_pci\nvirtio_blk\next4\n',
  'etc/hostname': 'db1\n',
  'etc/hosts': '127.0.0.1 localhost db1\n',
  'etc/systemd/system/commands.service':
    '[Unit]\nAfter=apparmor.service\n[Service]\nUser=root\nExecStart=/usr/local/bin/commands\n[Install]\nWantedBy=multi-user.target\n',
  // Each line on the second serial port is a command. Each answer is a line with its exit code and its output.
  'usr/local/bin/commands': `#!/bin/bash
exec 0<>/dev/ttyS1 1>&0
stty raw -echo
cd /root
echo 0
while read -r line; do
  bash -e -o pipefail -c "$(base64 -d <<<"$line")" </dev/null >/run/said 2>&1
  echo "$? $(base64 -w0 /run/said)"
done
`,
};

/** Installs the host's system into the new folder `root`. This is the only step that needs a mirror. */
export async function installDebian(root: string): Promise<void> {
  run('debootstrap', ['--variant=minbase', 'sid', root, await machineMirror()]);
  for (const [path, content] of Object.entries(FILES)) {
    mkdirSync(dirname(join(root, path)), { recursive: true });
    writeFileSync(join(root, path), content, { mode: content.startsWith('#!') ? 0o755 : 0o644 });
  }
  run('chroot', [root, 'sh', '-ec', INSTALL]);
}

export class VirtualHost implements AsyncDisposable {
  readonly #qemu: ChildProcessByStdio<Writable, Readable, null>;
  readonly #ended: Promise<unknown>;
  readonly #lines: AsyncIterator<string>;
  readonly #console: string;

  /** Starts the system in `root` from a disk beside that folder. The host sees `shared` as /shared. */
  constructor(root: string, shared: string) {
    const disk = `${root}.img`;
    this.#console = `${root}.console`;
    cpSync(shared, join(root, 'shared'), { recursive: true });
    run('mkfs.ext4', ['-q', '-F', '-d', root, disk, '12G']);
    const [kernel = '', initrd = ''] = ['vmlinuz', 'initrd.img'].flatMap((name) => globSync(`${root}/boot/${name}-*`));
    const options =
      'root=/dev/vda rw console=ttyS0 init=/usr/lib/systemd/systemd mitigations=off tsc=reliable panic=-1';
    const args = [
      ...['-nodefaults', '-no-reboot', '-display', 'none', '-accel', 'tcg', '-cpu', 'Nehalem', '-smp', '1', '-m', '3G'],
      // The host's clock follows its instructions, so no timeout there expires only because the emulation is slow.
      ...['-icount', 'shift=0'],
      ...['-kernel', kernel, '-initrd', initrd, '-append', options],
      ...['-drive', `file=${disk},format=raw,if=virtio,cache=unsafe`],
      ...['-serial', `file:${this.#console}`, '-serial', 'stdio'],
    ];
    this.#qemu = spawn('qemu-system-x86_64', args, { stdio: ['pipe', 'pipe', 'inherit'] });
    this.#ended = once(this.#qemu, 'close');
    this.#lines = createInterface(this.#qemu.stdout)[Symbol.asyncIterator]();
  }

  /** Call this once, before the first command. */
  async booted(): Promise<void> {
    await this.#answer();
  }

  /** Runs a shell command as root, and resolves whatever its exit code is. Only one command may run at a time. */
  attempt(command: string): Promise<Said> {
    this.#qemu.stdin.write(`${Buffer.from(command).toString('base64')}\n`);
    return this.#answer();
  }

  /** Returns the command's output, and throws if it fails. */
  async run(command: string): Promise<string> {
    const { code, output } = await this.attempt(command);
    if (code !== 0) throw new Error(`${command} ended with ${code}:\n${output.slice(-6000)}`);
    return output;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#qemu.kill('SIGKILL');
    await this.#ended;
  }

  async #answer(): Promise<Said> {
    const timer = setTimeout(() => this.#qemu.kill('SIGKILL'), ANSWER_MS_MAX);
    const { done, value } = await this.#lines.next().finally(() => clearTimeout(timer));
    if (done) throw new Error(`The virtual host gave no answer:\n${readFileSync(this.#console, 'utf8').slice(-6000)}`);
    const [code, output = ''] = value.split(' ');
    return { code: Number(code), output: Buffer.from(output, 'base64').toString().trim() };
  }
}
