// Checks that the clients' reads and writes are linearizable and that no acknowledged write is lost.

import { type Check, checkOf } from './check.ts';
import type { LogChecker } from './log.ts';

const check: Check = checkOf('history');
const checkElection: Check = checkOf('election');

type Write = {
  readonly key: string;
  readonly value: string;
  readonly by: string;
  readonly invokedAt: number;
  ackedAt: number;
};
type Read = Readonly<{ key: string; value: string | null; invokedAt: number; returnedAt: number; by: string }>;

/** Clients write keys with this prefix. The other keys in the log are not part of their history. */
export const CLIENT_KEY = 'k';

/**
 * Records the clients' requests and responses in true time. Each key is a register and each value is written only once,
 * so a value identifies its write. The history is judged by real time and by the order of writes in the log. A write
 * that was not acknowledged may or may not have happened.
 */
export class History {
  readonly #writes = new Map<string, Write>();
  readonly #reads: Read[] = [];
  /** The writes of which a client was told that they were rolled back. */
  readonly #rolledBack: string[] = [];
  readonly #log: LogChecker;
  #acked = 0;
  #ackedUpTo = 0;

  constructor(log: LogChecker) {
    this.#log = log;
  }

  get acked(): number {
    return this.#acked;
  }

  /** The instance of the newest acknowledged write. */
  get ackedUpTo(): number {
    return this.#ackedUpTo;
  }

  get reads(): number {
    return this.#reads.length;
  }

  invoke(write: Readonly<{ key: string; value: string; by: string }>, at: number): void {
    this.#writes.set(write.value, { ...write, invokedAt: at, ackedAt: Number.POSITIVE_INFINITY });
  }

  /** Records that the client was told of the commit. Some node must have applied the write by now. */
  ack(value: string, at: number): void {
    const write = this.#writes.get(value);
    check(write !== undefined, () => `${value} acknowledged, but no client wrote it`);
    const place = this.#log.placeOf(value);
    check(place !== undefined, () => `${value} acknowledged, but no node has it in its log`);
    write.ackedAt = Math.min(write.ackedAt, at);
    this.#acked += 1;
    this.#ackedUpTo = Math.max(this.#ackedUpTo, this.#log.transactions[place]?.instance ?? 0);
  }

  /** Records what the log has told about a write whose answer was lost (I11). */
  told(value: string, isCommitted: boolean): void {
    if (!isCommitted) this.#rolledBack.push(value);
    else check(this.#log.placeOf(value) !== undefined, () => `${value} was called committed, but no log has it`);
  }

  read(read: Read): void {
    this.#reads.push(read);
  }

  /** Checks that a server that opens for clients in `epoch` has executed everything logged before its election. */
  opens(server: string, epoch: number, executed: Readonly<{ has(gtid: string): boolean }>): void {
    const elected = this.#log.electionOf(epoch);
    checkElection(elected !== undefined, () => `${server} opens for epoch ${epoch}, which no node has in its log`);
    for (const { gtid, instance } of this.#log.transactions) {
      if (instance > elected) break;
      checkElection(
        executed.has(gtid),
        () => `${server} opens for epoch ${epoch} without ${gtid}, logged before its election`,
      );
    }
  }

  /** Checks that `held`, the GTIDs of `holder` at instance `upTo`, includes every acknowledged write up to there. */
  heldBy(holder: string, upTo: number, held: Readonly<{ contains(gtid: string): boolean }>): void {
    for (const { gtid, instance, writes } of this.#log.transactions) {
      if (instance > upTo) break;
      for (const value of Object.values(writes)) {
        const write = this.#writes.get(value);
        if (write === undefined || write.ackedAt === Number.POSITIVE_INFINITY) continue;
        check(held.contains(gtid), () => `acknowledged write ${value} of ${write.by} is lost: ${holder} lacks ${gtid}`);
      }
    }
  }

  /** Checks the whole history against the order of the log. */
  verify(): void {
    for (const value of this.#rolledBack)
      check(this.#log.placeOf(value) === undefined, () => `${value} was called rolled back, but is in the log`);
    const orders = new Map<string, Write[]>();
    for (const { gtid, writes } of this.#log.transactions) {
      for (const [key, value] of Object.entries(writes)) {
        if (!key.startsWith(CLIENT_KEY)) continue;
        const write = this.#writes.get(value);
        check(write?.key === key, () => `${gtid} in the log writes ${key} = ${value}, which no client wrote`);
        const order = orders.get(key) ?? [];
        order.push(write as Write);
        orders.set(key, order);
      }
    }
    for (const [key, order] of orders) this.#verifyKey(key, order);
    for (const { key, value, by } of this.#reads) {
      if (value === null) continue;
      check(this.#log.placeOf(value) !== undefined, () => `${by} read ${key} = ${value}, which is not in the log`);
    }
  }

  #verifyKey(key: string, order: readonly Write[]): void {
    // A write that was acknowledged before another one began must precede it in the log.
    let latestInvoked = Number.NEGATIVE_INFINITY;
    for (const write of order) {
      check(write.ackedAt >= latestInvoked, () => `write ${write.value} of ${key} is in the log behind a later one`);
      latestInvoked = Math.max(latestInvoked, write.invokedAt);
    }
    const placeOf = new Map(order.map((write, place) => [write.value, place]));
    const reads = this.#reads.filter((read) => read.key === key).sort((a, b) => a.invokedAt - b.invokedAt);
    const place = (read: Read): number => (read.value === null ? -1 : (placeOf.get(read.value) ?? Number.NaN));
    const returned = [...reads].sort((a, b) => a.returnedAt - b.returnedAt);
    const acked = order.map((write, at) => ({ write, at })).sort((a, b) => a.write.ackedAt - b.write.ackedAt);
    let seen = -1;
    let seenBy = 'nobody';
    let r = 0;
    let w = 0;
    for (const read of reads) {
      for (; (returned[r]?.returnedAt ?? Number.POSITIVE_INFINITY) < read.invokedAt; r += 1) {
        const earlier = returned[r] as Read;
        if (place(earlier) > seen)
          [seen, seenBy] = [place(earlier), `a read by ${earlier.by} at ${earlier.returnedAt}`];
      }
      for (; (acked[w]?.write.ackedAt ?? Number.POSITIVE_INFINITY) < read.invokedAt; w += 1) {
        const { write, at } = acked[w] as { write: Write; at: number };
        if (at > seen) [seen, seenBy] = [at, `write ${write.value}, acknowledged at ${write.ackedAt}`];
      }
      check(
        !(place(read) < seen),
        () =>
          `stale read: ${read.by} read ${key} = ${read.value} from ${read.invokedAt} to ${read.returnedAt}, after ${seenBy}`,
      );
      const written = read.value === null ? undefined : this.#writes.get(read.value);
      check(
        written === undefined || written.invokedAt <= read.returnedAt,
        () => `${read.by} read ${key} = ${read.value} before it was written`,
      );
    }
  }
}
