/**
 * One binlogsvr process of a LogCluster. Its argument is a Setup. It sends 'up', and answers each Task with a Proposed.
 */
import { createHash, randomBytes } from 'node:crypto';
import { crc32 } from 'node:zlib';
import { silentLogger } from '../../../base/ports.ts';
import { systemClock } from '../../../base/system/system-clock.ts';
import { systemRandom } from '../../../base/system/system-random.ts';
import { DEFAULT_LEASE } from '../../../base/timing.ts';
import { type BinlogsvrOptions, startBinlogsvr } from '../../../binlogsvr/binlogsvr.ts';
import type { AppendValue } from '../../../binlogsvr/core/state/values.ts';

const PROPOSE_MS_MAX = 30_000;

export type Setup = Pick<BinlogsvrOptions, 'self' | 'nodes' | 'listen' | 'dataDir' | 'security'>;
/** Asks for appends of `bytes` each, `inFlight` at a time, for `seconds` or until there are `count`. */
export type Task = Readonly<{ bytes: number; inFlight: number; seconds?: number; count?: number }>;
export type Proposed = Readonly<{ proposals: number; seconds: number; p50Ms: number; p99Ms: number }>;

const { replicatedLog } = await startBinlogsvr({
  ...(JSON.parse(process.argv[2] ?? '') as Setup),
  cluster: 'bench',
  lease: DEFAULT_LEASE,
  clock: systemClock,
  random: systemRandom,
  log: silentLogger,
  configChecksum: createHash('sha256').update('bench').digest(),
});

/** Appends within the process, as sync does. */
async function propose({ bytes, inFlight, seconds = Infinity, count = Infinity }: Task): Promise<Proposed> {
  const events = randomBytes(bytes);
  const crc = crc32(events);
  const { epoch, appendSeq: first } = replicatedLog.state;
  const appendOf = (follows: number): AppendValue => {
    const gtid = `3e11fa47-71ca-11e1-9e33-c80aa9429562:${follows + 1}`;
    return { kind: 'append', epoch, follows, items: [{ kind: 'part', gtid, first: true, last: true, crc, events }] };
  };
  const times: number[] = [];
  const began = performance.now();
  let next = first;
  const client = async (): Promise<void> => {
    while (next - first < count && performance.now() - began < seconds * 1000) {
      const at = performance.now();
      const { accepted } = await replicatedLog.propose(appendOf(next++), 'data', PROPOSE_MS_MAX);
      if (!accepted) throw new Error('an append was refused');
      times.push(performance.now() - at);
    }
  };
  await Promise.all(Array.from({ length: inFlight }, client));
  times.sort((a, b) => a - b);
  const at = (q: number): number => times[Math.floor(times.length * q)] ?? Number.NaN;
  return { proposals: times.length, seconds: (performance.now() - began) / 1000, p50Ms: at(0.5), p99Ms: at(0.99) };
}

process.on('message', (task: Task) => void propose(task).then((proposed) => process.send?.(proposed)));
process.on('disconnect', () => process.exit(0));
process.on('SIGTERM', () => process.exit(0));
process.send?.('up');
