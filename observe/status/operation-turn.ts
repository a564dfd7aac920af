// Takes and keeps the turn of a planned operation, which binlogsvr/operation-keeper.ts grants.

import { randomUUID } from 'node:crypto';
import { delay, withDeadline } from '../../base/async.ts';
import { PhxError } from '../../base/errors.ts';
import type { Clock } from '../../base/ports.ts';
import { durationText } from '../../base/text/wording.ts';
import type { NodeAddress } from '../../base/topology.ts';
import { OPERATION_MS } from '../../binlogsvr/operation-keeper.ts';
import type { AdminClient, OperationReply, OperationRequest } from '../../proto/binlogsvr-types.ts';
import { isUnimplemented } from '../../proto/rpc-errors.ts';
import { operationStatusOf, operationText } from './operation-status.ts';
import type { Collected } from './status-collector.ts';

export const RENEW_MS = OPERATION_MS / 5;
const CALL_MS = OPERATION_MS / 2;
const AGAIN_MS = 250;
/** An election ends sooner. A cluster that has no master for longer needs help, which must not wait. */
const ELECTION_MS = 10_000;
/** How long a command that has the turn waits for a master to confirm that. */
const CONFIRM_MS = 60_000;

const NO_TURNS = {
  older: 'not all nodes have been upgraded yet',
  noMajority: 'no majority of the voters answers',
  noMaster: 'there is no master to grant one',
};

type Answer = Readonly<{ result: OperationReply['result'] | keyof typeof NO_TURNS }> &
  Partial<Pick<OperationReply, 'holder'>>;

export type TurnPort = Readonly<{
  clock: Clock;
  ask: () => Promise<Collected>;
  node: (node: NodeAddress) => Pick<AdminClient, 'setOperation'> & AsyncDisposable;
}>;

export type TurnTerms = Readonly<{
  /** Such as "restart of node 2". */
  what: string;
  by: string;
  say: (line: string) => void;
  /** It ends a wait. The turn is still renewed until it is disposed of. */
  signal?: AbortSignal;
}>;

export const switchoverName = (to: number): string => (to === 0 ? 'switchover' : `switchover to node ${to}`);

/** A command looks at the cluster only after `take`, and calls `confirm` before each step that disturbs the cluster. */
export class OperationTurn implements AsyncDisposable {
  readonly #port: TurnPort;
  readonly #terms: TurnTerms;
  readonly id = randomUUID();
  readonly #ended = new AbortController();
  /** It is null until the turn is granted. */
  #renewals: Promise<void> | null = null;
  #goesOn = false;
  #said = '';

  constructor(port: TurnPort, terms: TurnTerms) {
    this.#port = port;
    this.#terms = terms;
  }

  /**
   * Returns when the turn is granted, or when the cluster cannot grant any.
   * @throws PhxError BUSY if another operation still has it after `waitMs`
   */
  async take(waitMs: number, electionMs = ELECTION_MS): Promise<void> {
    const { clock } = this.#port;
    const { what, signal } = this.#terms;
    const began = clock.now();
    for (let masterAt = began; ; await delay(clock, AGAIN_MS)) {
      signal?.throwIfAborted();
      const { result, holder } = await this.#request('take');
      if (result === 'done') {
        this.#renewals = this.#renew();
        return;
      }
      if (result === 'taken' || result === 'later') masterAt = clock.now();
      else if (result !== 'noMaster' || clock.now() - masterAt >= electionMs) {
        return this.#say(`The ${what} goes on without a turn, because ${NO_TURNS[result]}.`);
      }
      const other = holder ? `the ${operationText(operationStatusOf(holder))}` : 'a switchover';
      if (result === 'taken' && clock.now() - began >= waitMs) {
        throw new PhxError('BUSY', `The ${what} is refused, because another operation is under way: ${other}.`, {
          hint: 'Try again when `phxsql status` no longer shows it, or end its command.',
        });
      }
      if (result === 'taken') this.#say(`Waiting up to ${durationText(waitMs)} for ${other}.`);
      if (result === 'later' && clock.now() - began >= Math.max(waitMs, ELECTION_MS)) throw this.#unconfirmed();
    }
  }

  /** Returns only if no other operation has had a turn since this one got its own. @throws PhxError CANCELLED, BUSY */
  async confirm(): Promise<void> {
    // Waiting here would make stale what the command has checked.
    if (this.#renewals === null) return await this.take(0, 0).then(() => this.#terms.signal?.throwIfAborted());
    const { clock } = this.#port;
    for (const deadline = clock.now() + CONFIRM_MS; ; await delay(clock, AGAIN_MS)) {
      const { result } = await this.#request('renew');
      this.#terms.signal?.throwIfAborted();
      if (result === 'done') return;
      if (result === 'taken') {
        throw new PhxError(
          'CANCELLED',
          `The ${this.#terms.what} has stopped, because it has lost its turn to another.`,
          {
            hint: 'Look at `phxsql status`, and run the command again.',
          },
        );
      }
      if (clock.now() >= deadline) throw this.#unconfirmed();
    }
  }

  /**
   * Runs a step that stops a node. If the command ends meanwhile, the turn is left to expire, because the node may still
   * look healthy to the next command.
   */
  async stopping<T>(step: () => Promise<T>): Promise<T> {
    await this.confirm();
    this.#goesOn = true;
    const result = await step();
    this.#goesOn = false;
    return result;
  }

  /** It never fails, because a turn that is not given back expires. */
  async [Symbol.asyncDispose](): Promise<void> {
    this.#ended.abort();
    if (this.#renewals === null || this.#goesOn) return;
    const ending = this.#renewals.then(() => this.#request('end'));
    await withDeadline(this.#port.clock, CALL_MS, 'end the turn', ending).catch(() => {});
  }

  async #renew(): Promise<void> {
    const { signal } = this.#ended;
    while (!signal.aborted) {
      // Whatever goes wrong here, `confirm` reports it before the next step.
      await delay(this.#port.clock, RENEW_MS, signal)
        .then(() => this.#request('renew'))
        .catch(() => {});
    }
  }

  async #request(step: OperationRequest['step']): Promise<Answer> {
    const { clock } = this.#port;
    const { what, by } = this.#terms;
    const { nodes, replies } = await this.#port.ask();
    const views = [...replies.values()].flatMap((reply) => ('status' in reply ? [reply.status.view] : []));
    if (!views.some(({ quorum }) => quorum)) return { result: 'noMajority' };
    const master = views.find(({ quorum, leaseRemainingMs }) => quorum && leaseRemainingMs > 0);
    const address = nodes.find(({ id }) => id === master?.node);
    if (address === undefined) return { result: 'noMaster' };
    await using client = this.#port.node(address);
    const askedAt = clock.now();
    try {
      const reply = await client.setOperation({ step, id: this.id, what, by }, CALL_MS);
      // A process that was suspended may read an answer when the turn has long expired.
      return clock.now() - askedAt > CALL_MS ? { result: 'later' } : reply;
    } catch (error) {
      if (!(error instanceof PhxError) || !error.retryable) throw error;
      return { result: isUnimplemented(error) ? 'older' : 'later' };
    }
  }

  #unconfirmed(): PhxError {
    return new PhxError('CANCELLED', `The ${this.#terms.what} has stopped, because no master confirms its turn.`, {
      hint: 'Look at `phxsql status`, and run the command again.',
    });
  }

  #say(line: string): void {
    if (line !== this.#said) this.#terms.say(line);
    this.#said = line;
  }
}
