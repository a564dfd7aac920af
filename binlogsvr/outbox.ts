import type { AppendSender } from './append-sender.ts';
import type { Leases } from './election/leases.ts';
import type { Voting } from './members/voting.ts';
import type { Envelope } from './paxos/types.ts';
import type { PeerTransport } from './peers/peer-transport.ts';
import type { LogStore } from './store/store-port.ts';

/**
 * Sends what the core says, with the replica's own word where there is one. Accepts and commits go through AppendSender,
 * which decides when they leave.
 *
 * A promise says what its sender knows to be chosen. Who is told so counts on it for as long as the sender's store lasts, where
 * it is a change of the voters (Proposer.onPromise): so the promise waits until every change applied here is on disk.
 */
export class Outbox {
  readonly #transport: PeerTransport;
  readonly #store: LogStore;
  readonly #leases: Leases;
  readonly #appends: AppendSender;
  readonly #changes: Pick<Voting, 'onceSaved'>;

  constructor(
    transport: PeerTransport,
    store: LogStore,
    leases: Leases,
    appends: AppendSender,
    changes: Pick<Voting, 'onceSaved'>,
  ) {
    this.#transport = transport;
    this.#store = store;
    this.#leases = leases;
    this.#appends = appends;
    this.#changes = changes;
  }

  send({ to, message }: Envelope): void {
    const { durableSeq } = this.#store;
    switch (message.kind) {
      case 'promise':
        this.#changes.onceSaved(() =>
          this.#transport.send(to, { ...message, durableSeq, leaseAge: this.#leases.age() }),
        );
        return;
      case 'accepted':
        this.#transport.send(to, {
          kind: 'accepted',
          ballot: message.ballot,
          instances: message.instances,
          durableSeq,
        });
        return;
      case 'learned':
        this.#transport.send(to, { ...message, leaseAge: this.#leases.age(), firstRetained: 1 });
        return;
      case 'commit':
        this.#appends.commit(to, message);
        return;
      case 'accept':
        this.#appends.accept(to, message);
        return;
      default:
        this.#transport.send(to, message);
    }
  }
}
