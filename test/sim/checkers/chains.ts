// Follows the transactions that each log applies, in a world where there may be several histories.

import { crc32c } from '@node-rs/crc32';
import type { Applied, ReplicatedState } from '../../../binlogsvr/core/state/state-types.ts';
import { decodeEvents } from '../mysqld/storage/binlog-bytes.ts';
import type { LogWatcher } from '../node.ts';
import { type Check, checkOf } from './check.ts';

const check: Check = checkOf('together');

/** A transaction, and through `before` all that its log had applied until then. */
type Link = Readonly<{ before: Link | null; length: number; name: string }>;
const START: Link = { before: null, length: 0, name: 'the start' };

/** A state that comes from a disk or a snapshot is recognised by this. */
const nameOf = ({ appliedIndex, digest, epoch, members, gtidSet }: ReplicatedState): string =>
  `${appliedIndex} ${digest} ${epoch} ${members[0]?.storeId} ${gtidSet}`;

/** Checks that no transaction is ever applied after other predecessors than on its first master. */
export class Chains implements LogWatcher {
  readonly highest = 0;
  readonly #byTransaction = new Map<string, Link>();
  readonly #byRow = new Map<string, Link>();
  readonly #byState = new Map<string, Link>();
  readonly #byLife = new Map<string, Link>();

  starts(life: string, _index: number, state: ReplicatedState): void {
    this.#byLife.set(life, this.#linkOf(state));
  }

  installed(life: string, state: ReplicatedState): void {
    this.#byLife.set(life, this.#linkOf(state));
  }

  applied(life: string, { transactions, value }: Applied, state: ReplicatedState): void {
    let last = this.#byLife.get(life) ?? START;
    for (const { gtid } of transactions) {
      const part =
        value.kind === 'append' ? value.items.find((item) => item.kind === 'part' && item.gtid === gtid) : undefined;
      const events = part?.kind === 'part' ? part.events : new Uint8Array();
      const name = `${gtid} (${crc32c(events)})`;
      const link = this.#byTransaction.get(name) ?? { before: last, length: last.length + 1, name };
      check(
        link.before === last,
        () => `${life} applies ${name} after ${last.name}, and others after ${link.before?.name}`,
      );
      this.#byTransaction.set(name, link);
      // Every founding writes the same accounts, whereas a client writes each row once.
      for (const key of Object.keys(decodeEvents(events))) if (key.startsWith('row ')) this.#byRow.set(key, link);
      last = link;
    }
    this.#byLife.set(life, last);
    this.#byState.set(nameOf(state), last);
  }

  /** Returns true if each of the two logs has a transaction that the other can never have. */
  haveParted(a: ReplicatedState, b: ReplicatedState): boolean {
    const [shorter, longer] = [this.#linkOf(a), this.#linkOf(b)].sort((x, y) => x.length - y.length) as [Link, Link];
    let link = longer;
    while (link.length > shorter.length) link = link.before as Link;
    return link !== shorter;
  }

  /** Checks that one history has all those of these rows that any log has had. */
  checkRows(who: string, keys: Iterable<string>): void {
    const links = new Set([...keys].flatMap((key) => this.#byRow.get(key) ?? []));
    const last = [...links].reduce((a, b) => (b.length > a.length ? b : a), START);
    for (let link: Link | null = last; link !== null; link = link.before) links.delete(link);
    check(links.size === 0, () => `${who} has ${last.name} of one history, and ${[...links][0]?.name} of another`);
  }

  /** Ballots and barriers mean nothing across histories. The other worlds check them. */
  proposed(): void {}
  passedBarrier(): void {}

  #linkOf(state: ReplicatedState): Link {
    return this.#byState.get(nameOf(state)) ?? START;
  }
}
