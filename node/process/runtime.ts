import type { NodeConfig } from '../../config/config.ts';
import { programArgs } from '../entry.ts';
import type { Command } from './launcher.ts';

/** The flags of Node for a component, and the environment variables that it gets beside the inherited ones. */
export type Runtime = Readonly<{ flags: readonly string[]; env: Readonly<Record<string, string>> }>;

/**
 * The size of each half of V8's young generation, in MiB. By default V8 grows it to 64 on a large machine and keeps the
 * pages, so an idle agent with 30 MiB of objects would hold 250 MiB.
 */
const young = (mib: number): string => `--max-semi-space-size=${mib}`;

export const AGENT_RUNTIME: Runtime = { flags: [young(4)], env: {} };

export const PROXY_RUNTIME: Runtime = { flags: [young(4)], env: {} };

/** Without a limit on its heap, a leak would take the memory of the node's other processes. */
export const DUMPSQL_RUNTIME: Runtime = { flags: [young(4), '--max-old-space-size=512'], env: {} };

/** For the monitor and the archiver, which no commit waits for. */
export const BACKGROUND_RUNTIME: Runtime = { flags: [young(2)], env: {} };

/** The binlog that it reads and writes under load is in the young generation too. */
export const BINLOGSVR_RUNTIME: Runtime = {
  flags: [
    young(8),
    // Once V8 has seen the objects from one place in the code survive, it allocates them in the old generation. They
    // then keep their binlog buffers alive until the next full collection, and up to 64 MiB of those pile up.
    '--no-allocation-site-pretenuring',
    // base/system/heap.ts collects the buffers of bulk data.
    '--expose-gc',
  ],
  env: {
    // With libuv's four threads, a read of the store would wait behind the writes. Behind eight synced writers
    // it took 25 ms, and 0.4 ms with sixteen threads.
    UV_THREADPOOL_SIZE: '16',
  },
};

export function componentOf(name: string, config: NodeConfig, { flags, env }: Runtime): Command {
  return {
    file: process.execPath,
    args: [...flags, ...programArgs('internal', name, '--config', config.file)],
    env: { ...process.env, ...env },
  };
}
