/** The flags of Node for a component, and the environment variables that it gets beside the inherited ones. */
export type Runtime = Readonly<{ flags: readonly string[]; env: Readonly<Record<string, string>> }>;

/**
 * The size of each half of V8's young generation, in MiB. By default V8 grows it to 64 on a large machine and keeps the
 * pages, so an idle agent with 30 MiB of objects would hold 250 MiB.
 */
const young = (mib: number): string => `--max-semi-space-size=${mib}`;

/** V8 would otherwise shrink the young generation in a quiet minute and grow it again, which looks like a leak. */
const fixedYoung = (mib: number): readonly string[] => [young(mib), `--min-semi-space-size=${mib}`];

/** glibc gives each thread a pool of its own, which keeps the most memory that the thread has ever used. */
const SHARED_POOLS = { MALLOC_ARENA_MAX: '2' };

/** It has no settings for malloc, because the agent's mysqld would inherit them. */
export const AGENT_RUNTIME: Runtime = { flags: [young(4)], env: {} };

/**
 * Maglev is V8's middle compiler. All functions that run once per connection become due for it at the same moment, and
 * its threads keep the memory in which they compiled them, up to 17 MiB. TurboFan still optimizes the hot code.
 * binlogsvr keeps Maglev, because it would take a fifth more processor time in its first minute without it.
 */
export const PROXY_RUNTIME: Runtime = { flags: [...fixedYoung(4), '--no-maglev'], env: {} };

/** For the monitor and the archiver, which no commit waits for. */
export const BACKGROUND_RUNTIME: Runtime = {
  flags: fixedYoung(2),
  // This is glibc's initial value. Unless it is set, glibc raises it, and then keeps large blocks that have been freed.
  env: { ...SHARED_POOLS, MALLOC_MMAP_THRESHOLD_: '131072' },
};

/** The binlog that it reads and writes under load is in the young generation too. */
export const BINLOGSVR_RUNTIME: Runtime = {
  flags: [
    ...fixedYoung(8),
    // Once V8 has seen the objects from one place in the code survive, it allocates them in the old generation. They
    // then keep their binlog buffers alive until the next full collection, and up to 64 MiB of those pile up.
    '--no-allocation-site-pretenuring',
  ],
  env: {
    ...SHARED_POOLS,
    // With libuv's four threads, a read of the store would wait behind the writes. Behind eight synced writers
    // it took 25 ms, and 0.4 ms with sixteen threads.
    UV_THREADPOOL_SIZE: '16',
  },
};
