/** Keeps track of the binlog clients that read the log at this node's dump port. */
import { type InstanceId, instanceId, type MonoMs } from '../../../base/brands.ts';
import type { Clock } from '../../../base/ports.ts';
import type { ConsumerStatus } from '../../../proto/binlogsvr-types.ts';
import type { ReplicatedState } from '../state/state-types.ts';
import type { LogStore } from '../store/store-port.ts';

/**
 * A consumer saves its position some time after it has received a transaction, and resumes from there. Debezium does so
 * once a minute. What was sent within this time therefore still counts as needed.
 */
export const RESUME_MS = 120_000;
/** The last position of a consumer that has left is reported for this long, so that the master can record it. */
const LINGER_MS = 30_000;
/** A shorter lag is measured from notes in memory, and a longer one from the store's samples, which are coarser. */
const NOTES_MS = 600_000;

type Position = Pick<ReplicatedState, 'appliedIndex' | 'gtidSet'> & Partial<Pick<ReplicatedState, 'chunk'>>;

/** A running dump. It is asked for its position now and then, so that sending an event costs nothing extra. */
export type Dump = Readonly<{
  user: string;
  address: string;
  serverId: number;
  /** The state of the log up to which the dump has read. */
  position: () => Position;
  /** The same place as a file name and an offset, if anything has been sent. */
  at?: () => Readonly<{ file: string; position: number }> | null;
  close: () => void;
}>;

/** The first instance that a consumer has not been sent, and the first one at which it may resume. */
export type ConsumerNeed = Readonly<{ next: InstanceId; resume: InstanceId }>;

export type ConsumersPort = Readonly<{
  clock: Clock;
  store: Pick<LogStore, 'bytesFrom' | 'sampleAtOrBelow'>;
  state: () => ReplicatedState;
}>;

type Note = Readonly<{ at: MonoMs; instance: InstanceId }>;

type Session = {
  readonly dump: Dump;
  readonly since: MonoMs;
  /** Its recent positions, oldest first. The first one is where it started, or is at least RESUME_MS old. */
  readonly trail: Note[];
  status: ConsumerStatus | null;
};

/** A transaction in chunks is read again from its first chunk when its last one is applied. */
export const nextAfter = ({ appliedIndex, chunk }: Position): InstanceId =>
  chunk?.firstInstance ?? instanceId(appliedIndex + 1);

export class Consumers {
  readonly #port: ConsumersPort;
  readonly #sessions = new Set<Session>();
  /** The need of the last session of each account that has left recently. */
  readonly #left = new Map<string, ConsumerNeed & Readonly<{ at: MonoMs }>>();
  /** The end of the log at recent times, oldest first. */
  readonly #ends: Note[] = [];

  constructor(port: ConsumersPort) {
    this.#port = port;
  }

  /** Lists the dump as a consumer until the result is disposed of. */
  attach(dump: Dump): Disposable {
    const { clock } = this.#port;
    const since = clock.now();
    const trail = [{ at: since, instance: nextAfter(dump.position()) }];
    const session: Session = { dump, since, trail, status: null };
    this.#sessions.add(session);
    this.#left.delete(dump.user);
    return {
      [Symbol.dispose]: () => {
        if (this.#sessions.delete(session)) this.#left.set(dump.user, { ...needOf(session), at: clock.now() });
      },
    };
  }

  /** Ends the dumps of an account, and returns their number. A new account of that name inherits no position. */
  disconnect(user: string): number {
    const sessions = [...this.#sessions].filter(({ dump }) => dump.user === user);
    for (const session of sessions) {
      this.#sessions.delete(session);
      session.dump.close();
    }
    this.#left.delete(user);
    return sessions.length;
  }

  /** What each session of this account needs of the log. */
  needsOf(user: string): readonly ConsumerNeed[] {
    const left = this.#left.get(user);
    const attached = [...this.#sessions].filter(({ dump }) => dump.user === user).map(needOf);
    return left === undefined ? attached : [...attached, left];
  }

  /** The consumers as they were at the last call of measure(). */
  status(): readonly ConsumerStatus[] {
    return [...this.#sessions].flatMap(({ status }) => status ?? []);
  }

  /** Notes where the log and each consumer are. It is called about once a second. */
  note(now: MonoMs): void {
    record(this.#ends, { at: now, instance: this.#port.state().appliedIndex }, NOTES_MS);
    for (const { trail, dump } of this.#sessions)
      record(trail, { at: now, instance: nextAfter(dump.position()) }, RESUME_MS);
    for (const [user, { at }] of this.#left) if (now - at >= LINGER_MS) this.#left.delete(user);
  }

  get isEmpty(): boolean {
    return this.#sessions.size === 0;
  }

  async measure(): Promise<void> {
    const { clock, store, state } = this.#port;
    for (const session of [...this.#sessions]) {
      const { user, address, serverId } = session.dump;
      const position = session.dump.position();
      const at = session.dump.at?.() ?? null;
      const lagTransactions = state().gtidSet.subtract(position.gtidSet).count();
      const unread = instanceId(position.appliedIndex + 1);
      session.status = {
        user,
        address,
        serverId,
        connectedMs: clock.now() - session.since,
        gtidSet: position.gtidSet.toString(),
        file: at?.file ?? '',
        position: at?.position ?? 0,
        lagTransactions,
        lagBytes: lagTransactions === 0 ? 0 : await store.bytesFrom(unread),
        lagMs: lagTransactions === 0 ? 0 : await this.#ageOf(unread),
      };
    }
  }

  /** How long ago this node applied the instance. For an old one, the time of the sample before it is used. */
  async #ageOf(instance: InstanceId): Promise<number> {
    const { clock, store } = this.#port;
    const index = this.#ends.findIndex((end) => end.instance >= instance);
    const noted = clock.now() - (this.#ends[index]?.at ?? clock.now());
    if (index !== 0) return noted;
    const wallMs = (await store.sampleAtOrBelow(instance))?.wallMs;
    return wallMs === undefined ? noted : Math.max(noted, clock.wall() - wallMs);
  }
}

function needOf({ dump, trail }: Session): ConsumerNeed {
  const next = nextAfter(dump.position());
  return { next, resume: trail[0]?.instance ?? next };
}

/** Adds a note. Of those that are older than `keepMs`, only the newest stays. */
function record(notes: Note[], note: Note, keepMs: number): void {
  notes.push(note);
  while (note.at - (notes[1]?.at ?? note.at) >= keepMs) notes.shift();
}
