/**
 * Measures whether the store gets slower as it grows:
 *
 *   npm run bench:store [-- --entries 1000000 --bytes 100 --batch 64]     CPU time per entry
 *   npm run bench:store -- --entries 20000 --bytes 1048576 --batch 4      20 GB of store
 *
 * Entries are written as an acceptor writes them, `--batch` per synced write, together with the applied state. After
 * each tenfold growth and at the end, it prints the cost of a recent entry, the write amplification, how long the store
 * takes to open, and how fast a part of it is read.
 */
import { readFileSync } from 'node:fs';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { instanceId, makeBallot, nodeId } from '../../../base/brands.ts';
import { silentLogger } from '../../../base/ports.ts';
import { Prng } from '../../../base/prng.ts';
import type { AcceptorRecord } from '../../../binlogsvr/core/paxos/types.ts';
import { SegmentLogStore } from '../../../binlogsvr/core/store/log-store.ts';
import type { OpenReport } from '../../../binlogsvr/core/store/store-port.ts';

const { values: flags } = parseArgs({
  options: {
    entries: { type: 'string', default: '1000000' },
    bytes: { type: 'string', default: '100' },
    batch: { type: 'string', default: '64' },
  },
});
const entries = Number(flags.entries);
const batch = Number(flags.batch);
const value = new Prng(1).bytes(Number(flags.bytes));
const ballot = makeBallot(1, nodeId(1));
const READ_BYTES = 4 * 1024 * 1024;
const READ_MIB = 256;
const MiB = 1024 * 1024;

const dir = await mkdtemp(join(tmpdir(), 'phxsql-store-'));
const open = (): Promise<{ store: SegmentLogStore; report: OpenReport }> =>
  SegmentLogStore.open({ dir, cluster: 'bench', node: nodeId(1), log: silentLogger, clockWall: () => 0 });

let { store } = await open();
let last = 0;

async function write(count: number): Promise<void> {
  const records = Array.from(
    { length: count },
    (_, i): AcceptorRecord => ({ kind: 'accepted', entry: { instance: instanceId(last + i + 1), ballot, value } }),
  );
  await store.write(records);
  last += count;
  if (last % 1024 < count) await store.saveState({ appliedIndex: instanceId(last), json: '{}' }, []);
}

/** Counts all threads of this process, including LevelDB's (proc(5)). */
const bytesWritten = (): number => Number(/^wchar: (\d+)/m.exec(readFileSync('/proc/self/io', 'utf8'))?.[1]);

/** Reads from the middle on, as a peer that catches up does. Returns MiB a second. */
async function read(): Promise<number> {
  const began = performance.now();
  let bytes = 0;
  for (let from = Math.max(1, Math.floor(last / 2)); from <= last && bytes < READ_MIB * MiB;) {
    const found = await store.read(instanceId(from), READ_BYTES);
    for (const entry of found) bytes += entry.value.length;
    from += found.length;
  }
  return bytes / MiB / ((performance.now() - began) / 1000);
}

try {
  console.log('     entries   GiB  CPU us/entry  us/entry  open ms  read MiB/s  RSS MiB  times written');
  for (let target = Math.min(1000, entries); ; target = Math.min(entries, target * 10)) {
    const from = last;
    const began = performance.now();
    const cpu = process.cpuUsage();
    const written = bytesWritten();
    while (last < target) await write(Math.min(batch, target - last));
    const { user, system } = process.cpuUsage(cpu);
    const us = ((performance.now() - began) * 1000) / (last - from);
    const rss = process.memoryUsage.rss() / MiB;
    await store.close();
    const times = (bytesWritten() - written) / ((last - from) * value.length);
    const opening = performance.now();
    ({ store } = await open());
    const openMs = performance.now() - opening;
    const cells = [
      last.toLocaleString('en-US'),
      ((last * value.length) / 1024 ** 3).toFixed(2),
      ((user + system) / (last - from)).toFixed(1),
      us.toFixed(1),
      openMs.toFixed(0),
      (await read()).toFixed(0),
      rss.toFixed(0),
      times.toFixed(1),
    ];
    console.log(cells.map((cell, i) => cell.padStart([12, 6, 14, 10, 9, 12, 9, 15][i] ?? 0)).join(''));
    if (target === entries) break;
  }
} finally {
  await store.close();
  await rm(dir, { recursive: true, force: true });
}
