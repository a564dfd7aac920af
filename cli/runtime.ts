/** What Node is started with for a component: its own flags, and variables beside those it inherits. */
export type Runtime = Readonly<{ flags: readonly string[]; env: Readonly<Record<string, string>> }>;

const MiB = 1024 * 1024;

/**
 * Half of V8's space for young objects, in MiB. By itself V8 lets it grow to 64 on a machine with much memory, and keeps the pages: an
 * idle agent with 30 MiB of objects had 250 MiB of them.
 */
const young = (mib: number): string => `--max-semi-space-size=${mib}`;

/**
 * Buffers pass through binlogsvr by the hundred MiB while its objects are 20, and V8 would collect all of the heap for every few
 * of them (docs/PERFORMANCE.md). Only for the V8 of Node 24: one that does not know a flag does not start.
 */
const FEWER_COLLECTIONS = process.versions.v8.startsWith('13.6.')
  ? ['--external-memory-accounted-in-global-limit', '--initial-old-space-size=64']
  : [];

/** For components that no binlog passes through. */
export const SMALL_RUNTIME: Runtime = { flags: [young(4)], env: {} };

export const BINLOGSVR_RUNTIME: Runtime = {
  flags: [young(16), ...FEWER_COLLECTIONS],
  env: {
    // Of libuv's four, a read of the store would wait for one behind the writes.
    UV_THREADPOOL_SIZE: '16',
    // mallopt(3): the memory of one append is kept for the next, not given to the kernel and taken back page by page.
    MALLOC_MMAP_THRESHOLD_: String(8 * MiB),
    MALLOC_TRIM_THRESHOLD_: String(32 * MiB),
  },
};
