// Grants the turn that lets one planned operation run at a time. observe/status/operation-turn.ts is the commands' side.

import type { Clock } from '../base/ports.ts';
import { ruleHolds } from '../base/rules.ts';
import type { Operation, OperationReply, OperationRequest } from '../proto/binlogsvr-types.ts';
import type { ReplicatedLog } from './core/replicated-log.ts';
import { NO_OPERATION, type OperationValue } from './core/state/operation.ts';

/** A turn expires when it has not been renewed for this long. */
export const OPERATION_MS = 10_000;
const EXPIRE_AGAIN_MS = 1000;
const TEXT_CHARS_MAX = 200;

export type OperationKeeperPort = Readonly<{
  replicatedLog: Pick<ReplicatedLog, 'state' | 'leading' | 'leaseRemainingMs' | 'propose'>;
  clock: Clock;
  /** This node is carrying out a switchover, whoever has asked for it. */
  switchesOver: () => boolean;
}>;

/**
 * Only the holder of the lease stores a change of the turn, and it never campaigns for that, so a turn cannot get in the
 * way of an election. It binds only the commands, which ask for it, and a demotion that one has requested.
 */
export class OperationKeeper {
  readonly #port: OperationKeeperPort;
  /** When this process first saw this renewal in this epoch, by its monotonic clock. */
  #seen = { version: 0, epoch: 0, at: 0, isOfThisEpoch: false };
  #cancel = (): void => {};

  constructor(port: OperationKeeperPort) {
    this.#port = port;
    this.poke();
  }

  /**
   * The operation to show. A command that has ended while there was no master could not give its turn back. The next
   * master honours that turn, but only a renewal shows that the command still runs.
   */
  get current(): Operation | null {
    return this.#seen.isOfThisEpoch ? this.#holder : null;
  }

  /** A node without a majority cannot store the end of a turn, so it goes by its own clock. */
  get #holder(): Operation | null {
    const { what, by, since } = this.#port.replicatedLog.state.operation;
    return what === '' || this.#isOver ? null : { what, by, since };
  }

  /** Takes, renews or ends a turn. Each request may be repeated. @throws PhxError if the log does not answer */
  async request({ step, id, what, by }: OperationRequest, timeoutMs: number): Promise<OperationReply> {
    const { replicatedLog, clock, switchesOver } = this.#port;
    const { operation } = replicatedLog.state;
    if (!this.#grants) return { result: 'later', holder: null };
    const isOwn = operation.id === id;
    const isFree = step === 'take' && operation.what === '' && !switchesOver();
    if (!isOwn && !isFree && ruleHolds('one-operation-at-a-time')) return { result: 'taken', holder: this.#holder };
    const since = isOwn ? operation.since : Math.floor(clock.wall());
    const next = step === 'end' ? NO_OPERATION : { id: plain(id), what: plain(what), by: plain(by), since };
    return { result: (await this.#store(next, timeoutMs)) ? 'done' : 'later', holder: null };
  }

  /** Takes each change of the state. A command could not renew without a master, so a new one waits the full time. */
  poke(): void {
    const { replicatedLog, clock } = this.#port;
    const { operation, epoch } = replicatedLog.state;
    if (operation.version === this.#seen.version && epoch === this.#seen.epoch) return;
    this.#seen = { version: operation.version, epoch, at: clock.now(), isOfThisEpoch: epoch === this.#seen.epoch };
    this.#cancel();
    if (operation.what !== '') this.#expireIn(OPERATION_MS);
  }

  close(): void {
    this.#cancel();
  }

  #expireIn(ms: number): void {
    const { replicatedLog, clock } = this.#port;
    this.#cancel = clock.after(ms, () => {
      this.#expireIn(EXPIRE_AGAIN_MS);
      if (!this.#grants || !this.#isOver) return;
      // The next attempt makes up for a failure.
      this.#store({ ...replicatedLog.state.operation, what: '' }, EXPIRE_AGAIN_MS).catch(() => {});
    });
  }

  /** A switchover goes on when its command has ended, and keeps the turn until it is over. */
  get #isOver(): boolean {
    const { replicatedLog, clock, switchesOver } = this.#port;
    const isRenewed = replicatedLog.state.operation.version !== this.#seen.version;
    return !isRenewed && clock.now() - this.#seen.at >= OPERATION_MS && !switchesOver();
  }

  get #grants(): boolean {
    const { leading, leaseRemainingMs } = this.#port.replicatedLog;
    return leading && leaseRemainingMs > 0;
  }

  async #store(next: Omit<OperationValue, 'version'>, timeoutMs: number): Promise<boolean> {
    const { replicatedLog } = this.#port;
    const { version } = replicatedLog.state.operation;
    return (await replicatedLog.propose({ ...next, kind: 'setOperation', version }, 'lease', timeoutMs)).accepted;
  }
}

/** The text is part of every saved state, and is printed on other people's terminals. */
const plain = (text: string): string => text.slice(0, TEXT_CHARS_MAX).replace(/\p{Cc}/gu, ' ');
