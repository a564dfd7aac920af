/** Drives the background check. The master's monitor runs it for one epoch, so it never shares an event loop with commits. */

import { delay, LinkedAbort } from '../../base/async.ts';
import { runTask } from '../../base/background.ts';
import { nextBeat } from '../../base/heartbeat.ts';
import type { ProofNews, ProofNewsRequest } from '../../proto/binlogsvr-types.ts';
import type { StatusCollector } from '../status/status-collector.ts';
import { Checker, type CheckerOptions } from './checker.ts';
import { type Dial, Readers } from './readers.ts';

/** Commits never wait longer than 50 ms for a snapshot. The master's own timer ends the hold, and may be a little late. */
export const HOLD_COMMITS_MS = 45;
/** A replica is free again before the lease of a master that died meanwhile is over. */
const HOLD_REPLICA_MS = 2_000;
const PATIENCE_MS = 5_000;
/** A new master has more urgent work at first, unless something has to be proved. */
const START_MS = 2_000;
const TICK_MS = 1_000;
/** During a migration, binlogsvr would otherwise have news with every statement. */
const NEWS_EVERY_MS = 100;

export type RunOptions = CheckerOptions &
  Readonly<{
    /** Returns when this node's binlogsvr has other news than the request knows, or after some time. */
    awaitNews: (request: ProofNewsRequest, signal: AbortSignal) => Promise<ProofNews>;
  }>;

/** Runs until `signal` fires. It reports its own failures, and never throws. */
export async function runCheck(
  options: RunOptions & Readonly<{ collector: Pick<StatusCollector, 'ask'>; dial?: Dial }>,
  signal: AbortSignal,
): Promise<void> {
  const { clock, config, collector } = options;
  const limits = { masterMs: HOLD_COMMITS_MS, replicaMs: HOLD_REPLICA_MS, patienceMs: PATIENCE_MS };
  await using readers = new Readers(options, collector, clock, () => ({
    ...limits,
    chunkMs: config.snapshotMsMax,
  }));
  // A replica that is about to become master should not go on reading for us.
  signal.addEventListener('abort', () => void readers.close(), { once: true });
  await drive(options, readers, signal);
}

export async function drive(options: RunOptions, readers: Readers, signal: AbortSignal): Promise<void> {
  const { clock, awaitNews } = options;
  const checker = new Checker(options, readers);
  let rest = new LinkedAbort(signal);
  let told = 0;
  const tell = async (): Promise<void> => {
    const { answered } = checker;
    if (answered === 0 || answered === told) return;
    await runTask(options, 'check_news', async () => {
      await awaitNews({ known: null, answered }, signal);
      told = answered;
    });
  };
  const listen = async (): Promise<void> => {
    for (let known: ProofNews | null = null; !signal.aborted;) {
      const failure = await runTask(options, 'check_news', async () => {
        known = await awaitNews({ known, answered: told }, signal);
        if (checker.heard(known)) rest.abort();
      });
      await tell();
      await delay(clock, failure === null ? NEWS_EVERY_MS : TICK_MS, signal).catch(() => {});
    }
  };
  const listening = listen();
  await delay(clock, START_MS, rest.signal).catch(() => {});
  while (!signal.aborted) {
    rest[Symbol.dispose]();
    rest = new LinkedAbort(signal);
    const soonMs = await checker.tick();
    await tell();
    await (soonMs === null ? nextBeat(clock, TICK_MS, rest.signal) : delay(clock, soonMs, rest.signal)).catch(() => {});
  }
  rest[Symbol.dispose]();
  await listening;
}
