import { globSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { access, constants } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { runCommand } from '../../../base/system/run-command.ts';
import { unpackFromApt } from '../../../config/install/apt-unpack.ts';
import { defaultCacheDir } from '../../../config/install/cache-dir.ts';
import { debianArch } from '../../../config/install/mysqld-probe.ts';
import type { HostPort } from '../../support/cluster.ts';
import { freePort } from '../../support/mysqld.ts';
import { LOOPBACK } from '../hosts/host.ts';
import { type Forwarder, startForwarder } from './forwarder.ts';
import { groupReplication } from './group-replication.ts';
import type { Rig, RunningRig } from './rig.ts';

/** This covers 60 MB of packages, 60 MB of package lists, and the unpacked files. */
const BYTES_MIN = 600 * 1024 * 1024;

type Router = Readonly<{ root: string; version: string; argv: readonly string[]; env: NodeJS.ProcessEnv }>;

/** MySQL Router with a static route to the primary. A metadata cache would only slow it down. */
export const mysqlRouter: Rig = {
  name: 'gr-router',
  title: 'MySQL Router → Group Replication',
  mayLose: groupReplication.mayLose,
  up: async (options): Promise<RunningRig> => {
    const group = await groupReplication.up(options);
    const router = await startRouter(group.endpoint, options.env);
    return {
      endpoint: { ...group.endpoint, host: LOOPBACK, port: router.port },
      processes: async () => [...(await group.processes()), { role: 'mysqlrouter', pid: router.pid }],
      catchUp: group.catchUp,
      down: async () => {
        router.end();
        await group.down();
      },
    };
  },
};

/** With a static route to the MySQL server at `target`. */
export async function startRouter(target: HostPort, env: NodeJS.ProcessEnv = {}): Promise<Forwarder> {
  const router = await findRouter((line) => console.log(`[provision] ${line}`));
  const dir = mkdtempSync(join(tmpdir(), 'phx-bench-router-'));
  const port = await freePort();
  const file = join(dir, 'router.conf');
  writeFileSync(
    file,
    [
      '[DEFAULT]',
      ...(process.getuid?.() === 0 ? ['user=root'] : []),
      `logging_folder=${dir}`,
      `runtime_folder=${dir}`,
      `data_folder=${dir}`,
      `plugin_folder=${pluginFolder(router)}`,
      '[logger]',
      'level=WARNING',
      '[routing:primary]',
      'bind_address=127.0.0.1',
      `bind_port=${port}`,
      `destinations=${target.host}:${target.port}`,
      'routing_strategy=first-available',
      'protocol=classic',
      'client_ssl_mode=PASSTHROUGH',
      'max_connections=1024',
      '',
    ].join('\n'),
  );
  const child = await startForwarder([...router.argv, '-c', file], port, { ...router.env, ...env });
  const end = (): void => {
    child.kill('SIGKILL');
    rmSync(dir, { recursive: true, force: true });
  };
  return { port, pid: child.pid ?? 0, end };
}

const pluginFolder = ({ root }: Router): string => join(root, 'usr', 'lib', 'mysqlrouter', 'plugin');

/** From Debian's packages, unpacked beside the server's. */
export async function findRouter(progress: (line: string) => void): Promise<Router> {
  const cacheDir = defaultCacheDir(process.env);
  const { debian } = debianArch();
  return unpackFromApt<Router>(
    {
      what: 'MySQL Router',
      packages: ['mysql-router'],
      bytesMin: BYTES_MIN,
      find: async () => {
        const [name] = globSync(`router-*-${debian}`, { cwd: cacheDir });
        return name === undefined ? null : await probeRouter(join(cacheDir, name));
      },
      complete: async (unpacked) => `router-${(await probeRouter(unpacked)).version}-${debian}`,
    },
    { cacheDir, progress, env: process.env },
  );
}

/** It runs with the loader and the libraries that came along, as mysqld does. */
async function probeRouter(root: string): Promise<Router> {
  const { loader, triplet } = debianArch();
  const lib = join(root, 'usr', 'lib', triplet);
  const folders = [lib, join(root, 'usr', 'lib', 'mysql-router'), join(root, 'usr', 'lib', 'mysqlrouter', 'plugin')];
  const program = join(root, 'usr', 'bin', 'mysqlrouter');
  await access(program, constants.X_OK);
  const argv = [join(lib, loader), '--library-path', folders.join(':'), program];
  const env = { ...process.env, ROUTER_HOME: root };
  const { code, stdout, stderr } = await runCommand([...argv, '--version'], { env, timeoutMs: 20_000 });
  const version = /Ver (\d+\.\d+\.\d+)/.exec(stdout)?.[1];
  if (code !== 0 || version === undefined) throw new Error(`mysqlrouter --version: ${code} ${stdout} ${stderr}`);
  return { root, version, argv, env };
}
