// Finds in the log what the connections of a lost master have committed last (I11).

import { instanceId } from '../../base/brands.ts';
import { PhxError } from '../../base/errors.ts';
import { ruleHolds } from '../../base/rules.ts';
import { type Origin, originOf } from '../../mysql/binlog/transaction-origin.ts';
import { GtidSet } from '../../mysql/gtid/gtid-set.ts';
import type { LastCommitsReply, LastCommitsRequest } from '../../proto/binlogsvr-types.ts';
import type { LogSource } from '../core/log/log-source.ts';
import { apply } from '../core/state/state-machine.ts';
import type { Applied, ReplicatedState } from '../core/state/state-types.ts';

/** The number of bytes that are read from the log at a time. An election runs meanwhile, and must not wait long. */
const READ_BYTES = 256 * 1024;
export const SEARCHED_BYTES_MAX = 64 * 1024 * 1024;

type Source = Pick<LogSource, 'state' | 'readLog' | 'sampleFor' | 'sampleWhile'> &
  Readonly<{ barrier(timeoutMs: number): Promise<unknown> }>;

const hasEnded = (state: ReplicatedState, epoch: number): boolean =>
  state.epoch > epoch || (state.epoch === epoch && !state.open);

/**
 * Returns the last transaction that each connection has committed in the epoch, among those that begin behind the first
 * `afterAppends` appends. Connection ids start again with each mysqld, but an epoch has only one of those.
 *
 * @throws PhxError BUSY if the epoch is open, because a commit may still be on its way; or as a barrier does
 */
export async function lastCommits(
  source: Source,
  request: LastCommitsRequest,
  timeoutMs: number,
): Promise<LastCommitsReply> {
  const { epoch, afterAppends, connectionIds } = request;
  if (ruleHolds('outcome-waits-for-the-end-of-the-epoch')) {
    if (!hasEnded(source.state, epoch)) await source.barrier(timeoutMs);
    if (!hasEnded(source.state, epoch)) throw new PhxError('BUSY', `epoch ${epoch} has not ended`);
  }
  const end = source.state;
  const doubt = (why: string): LastCommitsReply => ({ doubt: why, gtids: [], gtidSet: '' });
  const isBefore = (state: ReplicatedState): boolean => state.epoch < epoch || state.appendSeq <= afterAppends;
  if (afterAppends > end.appendSeq) return doubt('the log is shorter than it was');
  let state = (await source.sampleWhile(isBefore)) ?? (await source.sampleFor(null)).state;
  if (!isBefore(state)) return doubt('that part of the log has been purged');
  const commits = new Commits(request);
  while (state.appendSeq < end.appendSeq && !hasEnded(state, epoch)) {
    const from = instanceId(state.appliedIndex + 1);
    const entries = await source.readLog(from, READ_BYTES);
    if (entries[0]?.instance !== from) return doubt(`the log cannot be read at entry ${from}`);
    for (const { instance, value } of entries) {
      const step = apply(state, instance, value);
      state = step.state;
      if (!isBefore(state)) commits.pass(step.applied);
    }
    if (commits.doubt !== '') return doubt(commits.doubt);
  }
  const gtids = connectionIds.map((id) => commits.last.get(id) ?? '');
  const skipped = GtidSet.parse(source.state.skipped);
  const given = gtids.find((gtid) => gtid !== '' && skipped.contains(gtid));
  if (given !== undefined) return doubt(`transaction ${given} has been skipped`);
  return { doubt: '', gtids, gtidSet: source.state.gtidSet.toString() };
}

/** Collects the complete transactions of one epoch by their connection. */
class Commits {
  readonly last = new Map<number, string>();
  doubt = '';
  readonly #epoch: number;
  readonly #wanted: ReadonlySet<number>;
  /** This is null for a transaction that began before the search did. */
  #origin: Origin | null = null;
  #bytes = 0;

  constructor({ epoch, connectionIds }: LastCommitsRequest) {
    this.#epoch = epoch;
    this.#wanted = new Set(connectionIds);
  }

  pass({ value, accepted }: Applied): void {
    if (!accepted || value.kind !== 'append' || value.epoch !== this.#epoch) return;
    for (const item of value.items) {
      if (item.kind !== 'part') continue;
      this.#bytes += item.events.length;
      if (item.first) this.#origin = originOf(item.events);
      if (!item.last) continue;
      if (this.#origin === 'unreadable') this.doubt ||= `the connection of transaction ${item.gtid} cannot be read`;
      if (typeof this.#origin === 'number' && this.#wanted.has(this.#origin)) this.last.set(this.#origin, item.gtid);
    }
    if (this.#bytes > SEARCHED_BYTES_MAX) this.doubt ||= `the search ends after ${SEARCHED_BYTES_MAX / 2 ** 20} MiB`;
  }
}
