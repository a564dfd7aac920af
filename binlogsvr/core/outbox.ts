// Sends the messages of the Paxos core to the peers.

import type { CommitNotices } from './commit-notices.ts';
import type { Leases } from './lease/leases.ts';
import type { Voting } from './members/voting.ts';
import type { Envelope } from './paxos/types.ts';
import type { PeerTransport } from './peers/peer-transport.ts';
import type { LogStore } from './store/store-port.ts';

/**
 * Sends the messages of the Paxos core, and adds the fields that the core does not know, such as the lease's age.
 * Accepts and commits go through CommitNotices, which saves most commit messages.
 *
 * A promise states what its sender knows to be chosen. If that includes a change of the voters, the receiver relies on
 * it for as long as the sender's store exists (Proposer.onPromise). A promise therefore waits until every such change
 * that was applied here is on disk.
 */
export class Outbox {
  readonly #transport: Pick<PeerTransport, 'send'>;
  readonly #store: LogStore;
  readonly #leases: Leases;
  readonly #notices: CommitNotices;
  readonly #changes: Pick<Voting, 'onceSaved'>;

  constructor(
    transport: Pick<PeerTransport, 'send'>,
    store: LogStore,
    leases: Leases,
    notices: CommitNotices,
    changes: Pick<Voting, 'onceSaved'>,
  ) {
    this.#transport = transport;
    this.#store = store;
    this.#leases = leases;
    this.#notices = notices;
    this.#changes = changes;
  }

  send({ to, message }: Envelope): void {
    const { durableSeq } = this.#store;
    switch (message.kind) {
      case 'promise':
      case 'promisePart':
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
        this.#notices.commit(to, message);
        return;
      case 'accept':
        this.#notices.accept(to, message);
        return;
      default:
        this.#transport.send(to, message);
    }
  }
}
