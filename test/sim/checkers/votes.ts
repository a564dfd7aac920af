// Checks the single steps of Paxos against what the disks hold. A wrong step seldom leads to two chosen values at once.

import { type AcceptorRecord, CHOSEN_BALLOT } from '../../../binlogsvr/core/paxos/types.ts';
import type { PeerMessage } from '../../../binlogsvr/core/peers/peer-transport.ts';
import { votes } from '../../../binlogsvr/core/state/membership.ts';
import type { Member } from '../../../binlogsvr/core/state/values.ts';
import type { OpenReport } from '../../../binlogsvr/core/store/store-port.ts';
import { type Check, checkOf } from './check.ts';

const check: Check = checkOf('log');

/** Remembers which stores have synced a vote, even if they are lost later. */
export class SyncedVotes {
  /** The ids of the stores, by instance and ballot. */
  readonly #stores = new Map<number, Map<number, Set<string>>>();

  add(instance: number, ballot: number, storeId: string): void {
    const ballots = this.#stores.getOrInsertComputed(instance, () => new Map());
    ballots.getOrInsertComputed(ballot, () => new Set()).add(storeId);
  }

  /** Checks that most of these voters had synced one ballot's value before the first node applied it. */
  applied(life: string, instance: number, members: readonly Member[]): void {
    const voters = members.filter(votes);
    const ballots = this.#stores.get(instance)?.values() ?? [];
    const most = Math.max(
      0,
      ...[...ballots].map((stores) => voters.filter(({ storeId }) => stores.has(storeId)).length),
    );
    check(
      most * 2 > voters.length,
      () => `${life} applied instance ${instance}, which only ${most} of ${voters.length} voters had synced`,
    );
  }
}

/** Follows the acceptor of one process. */
export class AcceptorChecker {
  readonly #life: string;
  readonly #storeId: string;
  readonly #votes: SyncedVotes | undefined;
  /** The ballot of the newest synced record of each instance. */
  readonly #ballots = new Map<number, number>();
  #promised: number;

  constructor(life: string, { identity, promised, tail }: OpenReport, synced: SyncedVotes | undefined) {
    this.#life = life;
    this.#storeId = identity.storeId;
    this.#votes = synced;
    this.#promised = promised;
    for (const { instance, ballot } of tail) this.#note(instance, ballot);
  }

  synced(records: readonly AcceptorRecord[]): void {
    for (const record of records) {
      const { ballot } = record.kind === 'promised' ? record : record.entry;
      if (record.kind === 'accepted') this.#note(record.entry.instance, ballot);
      if (ballot === CHOSEN_BALLOT) continue;
      check(
        ballot >= this.#promised,
        () => `${this.#life} stored ballot ${ballot} after it promised ${this.#promised}`,
      );
      this.#promised = ballot;
    }
  }

  /** A promise must be on disk, and must report every earlier vote in the instances that it covers. */
  sent(message: PeerMessage): void {
    if (message.kind !== 'promise' && message.kind !== 'promisePart') return;
    const { ballot, chosenUpTo, accepted } = message;
    check(ballot <= this.#promised, () => `${this.#life} promised ballot ${ballot} before that was on its disk`);
    const isPart = message.kind === 'promisePart';
    const first = Math.max(chosenUpTo + 1, isPart ? message.from : 0);
    const last = isPart && message.more ? (accepted.at(-1)?.instance ?? 0) : Number.POSITIVE_INFINITY;
    for (const [instance, voted] of this.#ballots) {
      if (instance < first || instance > last || voted >= ballot) continue;
      check(
        accepted.some((entry) => entry.instance === instance && entry.ballot >= voted),
        () => `${this.#life} promised ballot ${ballot} without its vote for instance ${instance} at ballot ${voted}`,
      );
    }
  }

  #note(instance: number, ballot: number): void {
    this.#ballots.set(instance, ballot);
    if (ballot !== CHOSEN_BALLOT) this.#votes?.add(instance, ballot, this.#storeId);
  }
}
