/** What Node is started with for a component: its own flags, and variables beside those it inherits. */
export type Runtime = Readonly<{ flags: readonly string[]; env: Readonly<Record<string, string>> }>;

/**
 * Half of V8's space for young objects, in MiB. By itself V8 lets it grow to 64 on a machine with much memory, and keeps the pages: an
 * idle agent with 30 MiB of objects had 250 MiB of them.
 */
const young = (mib: number): string => `--max-semi-space-size=${mib}`;

/** For components that no binlog passes through. */
export const SMALL_RUNTIME: Runtime = { flags: [young(4)], env: {} };

/** What it reads and writes under load is young, too. */
export const BINLOGSVR_RUNTIME: Runtime = {
  flags: [young(16)],
  env: {
    // Of libuv's four, a read of the store would wait for one behind the writes.
    UV_THREADPOOL_SIZE: '16',
  },
};
