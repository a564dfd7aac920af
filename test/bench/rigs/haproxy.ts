import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { HostPort } from '../../support/cluster.ts';
import { freePort } from '../../support/mysqld.ts';
import { LOOPBACK } from '../hosts/host.ts';
import { type Forwarder, startForwarder } from './forwarder.ts';
import type { Rig, RunningRig } from './rig.ts';
import { semiSync } from './semi-sync.ts';
import { single } from './single.ts';

export const haproxy: Rig = behindHaproxy('haproxy', single);
export const semiSyncHaproxy: Rig = behindHaproxy('semi-sync-haproxy', semiSync);

/** HAProxy runs beside the clients. It is in TCP mode, with its default of one thread per core. */
function behindHaproxy(name: string, rig: Rig): Rig {
  const up: Rig['up'] = async (options): Promise<RunningRig> => {
    const server = await rig.up(options);
    const proxy = await startHaproxy(server.endpoint, options.env);
    return {
      endpoint: { ...server.endpoint, host: LOOPBACK, port: proxy.port },
      processes: async () => [...(await server.processes()), { role: 'haproxy', pid: proxy.pid }],
      catchUp: server.catchUp,
      down: async () => {
        proxy.end();
        await server.down();
      },
    };
  };
  return { name, title: `HAProxy → ${rig.title}`, mayLose: rig.mayLose, up };
}

/** Starts HAProxy in front of the MySQL server at `target`. */
export async function startHaproxy(target: HostPort, env: NodeJS.ProcessEnv = {}): Promise<Forwarder> {
  const port = await freePort();
  const dir = mkdtempSync(join(tmpdir(), 'phx-bench-haproxy-'));
  const file = join(dir, 'haproxy.cfg');
  writeFileSync(
    file,
    [
      'global',
      '  maxconn 4000',
      'defaults',
      '  mode tcp',
      '  timeout connect 5s',
      '  timeout client 1h',
      '  timeout server 1h',
      `listen mysql`,
      `  bind 127.0.0.1:${port}`,
      `  server one ${target.host}:${target.port}`,
      '',
    ].join('\n'),
  );
  const child = await startForwarder(['haproxy', '-db', '-f', file], port, { ...process.env, ...env });
  const end = (): void => {
    child.kill('SIGKILL');
    rmSync(dir, { recursive: true, force: true });
  };
  return { port, pid: child.pid ?? 0, end };
}
