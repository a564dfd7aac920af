/** Runs Debian hosts as containers, each with a real systemd, on a network that has no way out. */
import { execFile } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { machineMirror } from '../../config/install/machine-sources.ts';
import { eventually } from '../support/wait.ts';

const IMAGE = 'phxsql-test-host';
const COMMAND_MS_MAX = 15 * 60_000;
const OPTIONS = { timeout: COMMAND_MS_MAX, maxBuffer: 1 << 26, env: { DOCKER_BUILDKIT: '0', ...process.env } };
/** The hosts share this machine, so each is told that it has this much memory. */
export const HOST_MEMORY_GIB = 4;

/**
 * systemd needs a writable cgroup2. Only a child cgroup has cgroup.events, so the test makes sure that systemd gets the
 * container's part of the tree and not the machine's.
 */
const BOOT = `umount -R /sys/fs/cgroup && mount -t cgroup2 none /sys/fs/cgroup &&
  test -e /sys/fs/cgroup/cgroup.events && exec /usr/lib/systemd/systemd`;

export type Said = Readonly<{ code: number; output: string }>;

const docker = async (...args: readonly string[]): Promise<string> =>
  (await promisify(execFile)('docker', args, OPTIONS)).stdout;

export class Containers implements AsyncDisposable {
  readonly #project = `phxsql-package-${randomBytes(4).toString('hex')}`;
  readonly #started: string[] = [];

  /** Builds the image, which is the only step that needs a mirror, and boots the hosts. They see `shared` as /shared. */
  async boot(hosts: readonly string[], shared: string): Promise<void> {
    await promisify(execFile)(process.execPath, [join(import.meta.dirname, '../../deploy/base-image.ts')], OPTIONS);
    await docker('build', '--tag', IMAGE, '--build-arg', `APT_MIRROR=${await machineMirror()}`, import.meta.dirname);
    await docker('network', 'create', '--internal', this.#project);
    const meminfo = join(shared, 'meminfo');
    const total = `MemTotal: ${HOST_MEMORY_GIB * 2 ** 20} kB`;
    writeFileSync(meminfo, readFileSync('/proc/meminfo', 'utf8').replace(/^MemTotal:.*/, total));
    for (const host of hosts) {
      this.#started.push(this.#nameOf(host));
      await docker(
        ...['run', '--detach', '--name', this.#nameOf(host), '--hostname', host, '--env', 'container=docker'],
        ...['--network', this.#project, '--network-alias', host, '--tmpfs', '/run', '--cgroupns', 'private'],
        ...['--cap-add', 'SYS_ADMIN', '--security-opt', 'apparmor=unconfined'],
        ...['--volume', `${shared}:/shared:ro`, '--volume', `${meminfo}:/proc/meminfo:ro`, IMAGE, 'sh', '-c', BOOT],
      );
    }
    for (const host of hosts) {
      await eventually(`sshd on ${host}`, () => this.run(host, 'systemctl is-active ssh'), { everyMs: 500 });
    }
  }

  /** Runs a shell command as root in the home directory, and resolves whatever its exit code is. */
  attempt(host: string, command: string): Promise<Said> {
    const args = [
      'exec',
      '--workdir',
      '/root',
      this.#nameOf(host),
      'bash',
      '-c',
      `exec 2>&1; set -eo pipefail; ${command}`,
    ];
    return new Promise((resolve) => {
      execFile('docker', args, OPTIONS, (error, stdout, stderr) =>
        resolve({ code: error === null ? 0 : Number(error.code) || -1, output: `${stdout}${stderr}`.trim() }),
      );
    });
  }

  /** Returns the command's output, and throws if it fails. */
  async run(host: string, command: string): Promise<string> {
    const { code, output } = await this.attempt(host, command);
    if (code !== 0) throw new Error(`${host}: ${command} ended with ${code}:\n${output.slice(-6000)}`);
    return output;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    if (this.#started.length === 0) return;
    await docker('rm', '--force', '--volumes', ...this.#started);
    await docker('network', 'rm', this.#project);
  }

  #nameOf(host: string): string {
    return `${this.#project}-${host}`;
  }
}
