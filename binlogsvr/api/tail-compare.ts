// Finds out how much of the end of a mysqld's binlog is also in the replicated log.

import { crc32c } from '@node-rs/crc32';
import { type InstanceId, instanceId } from '../../base/brands.ts';
import { PhxError } from '../../base/errors.ts';
import { ruleHolds } from '../../base/rules.ts';
import { GtidSet } from '../../mysql/gtid/gtid-set.ts';
import type { TailReply, TailTransaction } from '../../proto/binlogsvr-types.ts';
import type { LogSource } from '../core/log/log-source.ts';
import { apply } from '../core/state/state-machine.ts';
import type { Applied, ReplicatedState } from '../core/state/state-types.ts';

/** The number of bytes read from the log at a time. */
const READ_BYTES = 4 * 1024 * 1024;
/** The most log transactions that may be passed over in the search for one transaction of the local binlog. */
const PASSED_MAX = 1_000_000;

/** See ScannedTransaction. `content` is 0 if the start of the transaction was purged. */
type Checksums = Readonly<{ crc: number; content: number }>;

/**
 * Compares a local binlog with the log, transaction by transaction. Equal GTIDs do not prove equal content, so the
 * checksums must match too (docs/SCHEDULES.md 10). The log is read once, starting at the newest sample that lacks the
 * first local transaction.
 *
 * Three kinds of transactions match by their GTID alone:
 * - those that the starting sample already contains;
 * - those that were purged, since a binlog that has not been rotated for long goes back further than the log;
 * - those that a replica received from the log and wrote to its own binlog (agent/mysqld/xa.ts). Their bytes differ
 *   there, but their content came from the log.
 */
export class TailComparison {
  readonly #source: LogSource;
  /** A transaction that is reported as missing is missing up to this position. More may have been applied since. */
  readonly #since: InstanceId;
  readonly #passed = new Map<string, Checksums>();
  /** The CRC-32C of the chunks that the walk has passed of an unfinished transaction. */
  #unfinished: number | null = null;
  #begun: GtidSet | null = null;
  #walk: ReplicatedState | null = null;
  #matching = 0;
  #ended: string | null = null;

  constructor(source: LogSource) {
    this.#source = source;
    this.#since = source.state.appliedIndex;
  }

  get result(): TailReply {
    return { matching: this.#matching, reason: this.#ended ?? '', appliedIndex: this.#since };
  }

  /** Compares the next transaction. Returns false once one is not in the log, and the rest need not be compared. */
  async next(local: TailTransaction): Promise<boolean> {
    if (this.#ended !== null) return false;
    const reason = await this.#differs(local);
    if (reason === null) this.#matching += 1;
    else this.#ended = reason;
    return reason === null;
  }

  async #differs({ gtid, crc, content = 0, replicated }: TailTransaction): Promise<string | null> {
    const now = this.#source.state;
    if (!now.gtidSet.contains(gtid)) return `${gtid} is not in the log`;
    if (replicated) return null;
    if (now.baseline !== null && GtidSet.parse(now.baseline.gtidSet).contains(gtid)) return null;
    if (this.#walk === null) {
      const { state: start } = await this.#source.sampleFor(null);
      const isPurged = start.gtidSet.contains(gtid);
      const lacking = now.gtidSet.subtract(GtidSet.of(gtid));
      this.#walk = isPurged ? start : (await this.#source.sampleFor(lacking)).state;
      this.#begun = this.#walk.gtidSet;
    }
    if (this.#begun?.contains(gtid)) return null;
    const logged = this.#passed.get(gtid) ?? (await this.#find(gtid));
    this.#passed.delete(gtid);
    const [here, there] = content === 0 || logged.content === 0 ? [crc, logged.crc] : [content, logged.content];
    return (crc === logged.crc && here === there) || !ruleHolds('number-is-not-content')
      ? null
      : `${gtid} has checksum ${hex(here)} here and ${hex(there)} in the log`;
  }

  /** Reads on until it finds `gtid`, which the log is known to hold, and returns its checksums. */
  async #find(gtid: string): Promise<Checksums> {
    for (;;) {
      const walk = this.#walk as ReplicatedState;
      const from: InstanceId = instanceId(walk.appliedIndex + 1);
      const entries = await this.#source.readLog(from, READ_BYTES);
      if (entries[0]?.instance !== from) {
        throw new PhxError('UNAVAILABLE', `compare binlog tail: the log cannot be read at log entry ${from}`);
      }
      let state = walk;
      for (const { instance, value } of entries) {
        const step = apply(state, instance, value);
        state = step.state;
        this.#pass(step.applied);
      }
      this.#walk = state;
      const found = this.#passed.get(gtid);
      if (found !== undefined) return found;
      if (this.#passed.size > PASSED_MAX) {
        throw new PhxError('TOO_LARGE', `compare binlog tail: ${gtid} not found within ${PASSED_MAX} transactions`);
      }
    }
  }

  #pass({ value, accepted }: Applied): void {
    if (!accepted || value.kind !== 'append') return;
    for (const item of value.items) {
      if (item.kind !== 'part') continue;
      const before = item.first ? 0 : this.#unfinished;
      const content = before === null ? null : crc32c(item.events, before);
      this.#unfinished = item.last ? null : content;
      if (item.last) this.#passed.set(item.gtid, { crc: item.crc, content: content ?? 0 });
    }
  }
}

function hex(crc: number): string {
  return crc.toString(16).padStart(8, '0');
}
