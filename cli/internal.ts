import { givenConfig, heedConfig } from '../node/config/live-config.ts';

const GIVEN_MS_MAX = 2_000;

/**
 * The processes that supervisors and `cluster start --detach` run as `phxsql internal NAME`. They do not load the
 * commands that people use. The arguments after NAME show in a process list which node a process belongs to.
 */
const PROCESSES: Readonly<Record<string, () => Promise<(of: string) => Promise<void>>>> = {
  binlogsvr: async () => (await import('../node/main/binlogsvr.ts')).runBinlogsvr,
  agent: async () => (await import('../node/main/agent.ts')).runAgent,
  monitor: async () => (await import('../node/main/monitor.ts')).runMonitor,
  archiver: async () => (await import('../node/main/archiver.ts')).runArchiver,
  proxy: async () => (await import('../node/main/proxy.ts')).runProxy,
  manager: async () => (await import('./local/manager-main.ts')).runManager,
};

export async function startInternal([name = '', flag = '', of = '']: readonly string[]): Promise<void> {
  // A component hears its supervisor only once it runs, and on a busy machine it loads for longer than GIVEN_MS_MAX.
  const run = await PROCESSES[name]?.();
  if (flag === '--config') readUnlessGiven(of);
  await run?.(of);
}

/**
 * An older supervisor that is still running after an upgrade sends no configuration, so its components read the file
 * themselves.
 */
function readUnlessGiven(file: string): void {
  const timer = setTimeout(async () => {
    const { readNodeConfig } = await import('../node/config/config.ts');
    heedConfig(readNodeConfig(file));
  }, GIVEN_MS_MAX);
  void givenConfig().then(() => clearTimeout(timer));
}
