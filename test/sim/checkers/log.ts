// Checks that all nodes agree on the replicated log.

import { crc32c } from '@node-rs/crc32';
import { stateToJson } from '../../../binlogsvr/core/state/state-machine.ts';
import type { Applied, ReplicatedState } from '../../../binlogsvr/core/state/state-types.ts';
import type { LogValue, Member } from '../../../binlogsvr/core/state/values.ts';
import { parseGtid } from '../../../mysql/gtid/gtid.ts';
import { GtidSet } from '../../../mysql/gtid/gtid-set.ts';
import { type Check, checkOf } from './check.ts';
import { SyncedVotes } from './votes.ts';

const check: Check = checkOf('log');

type Slot = Readonly<{ value: LogValue; accepted: boolean; by: string }>;
/** The values that a transaction writes, by key. */
export type Writes = Readonly<Record<string, string>>;
export type LoggedTransaction = Readonly<{ gtid: string; crc: number; instance: number; writes: Writes }>;

/** States are compared only at every n-th instance, because serializing one costs more than applying a value. */
const STATE_EVERY = 8;

/**
 * Checks that every incarnation of every node applies the same value at an instance and reaches the same verdict on it,
 * that no node applies out of order, and that equal logs give equal states. It keeps its own copy of the log.
 */
export class LogChecker {
  readonly votes = new SyncedVotes();
  readonly #slots = new Map<number, Slot>();
  /** The proposed values, by instance and ballot. */
  readonly #proposed = new Map<string, Uint8Array>();
  readonly #states = new Map<number, string>();
  readonly #appliedBy = new Map<string, number>();
  readonly #transactions: LoggedTransaction[] = [];
  readonly #order = new Map<string, number>();
  /** Maps each written value to the position of its transaction. */
  readonly #values = new Map<string, number>();
  readonly #decode: (events: Uint8Array) => Writes;
  readonly #elections = new Map<number, number>();
  readonly #newestGnos = new Map<string, number>();
  /** The parts of the transactions that have not been decoded yet, by GTID. */
  readonly #parts = new Map<string, Uint8Array[]>();
  #highest = 0;
  /** The members after the highest instance. */
  #members: readonly Member[] = [];
  #gtidSet = GtidSet.EMPTY;

  /** `decode` extracts the writes from the events of a transaction. */
  constructor(decode: (events: Uint8Array) => Writes = () => ({})) {
    this.#decode = decode;
  }

  /** Accepted transactions in the order of the log. */
  get transactions(): readonly LoggedTransaction[] {
    return this.#transactions;
  }

  get highest(): number {
    return this.#highest;
  }

  /** The instance that began `epoch`. */
  electionOf(epoch: number): number | undefined {
    return this.#elections.get(epoch);
  }

  /** Returns the position of the transaction that writes `value`, or undefined if no node has applied it. */
  placeOf(value: string): number | undefined {
    return this.#values.get(value);
  }

  /** Returns the checksum of a logged transaction, or undefined if no node has applied it. */
  crcOf(gtid: string): number | undefined {
    const place = this.#order.get(gtid);
    return place === undefined ? undefined : this.#transactions[place]?.crc;
  }

  /** The GTIDs of everything that any node has applied. */
  get gtidSet(): GtidSet {
    return this.#gtidSet;
  }

  /** `life` names the node and its incarnation. `from` is the last instance that it had applied at its start. */
  starts(life: string, from: number): void {
    this.#appliedBy.set(life, from);
  }

  /**
   * Checks that a ballot has only one value per instance (Lamport, The Part-Time Parliament, B1). A node that forgets a
   * ballot it has used breaks this rule long before two values are chosen.
   */
  proposed(life: string, ballot: number, instance: number, value: Uint8Array): void {
    const key = `${instance} ${ballot}`;
    const before = this.#proposed.get(key) ?? value;
    this.#proposed.set(key, before);
    check(
      before === value || Buffer.compare(before, value) === 0,
      () => `${life} proposed a second value for instance ${instance} at ballot ${ballot}`,
    );
  }

  applied(life: string, { instance, value, accepted, transactions }: Applied, state: ReplicatedState): void {
    const before = this.#appliedBy.get(life) ?? 0;
    check(instance === before + 1, () => `${life} applied instance ${instance} after ${before}`);
    this.#appliedBy.set(life, instance);
    const slot = this.#slots.get(instance);
    if (slot === undefined) {
      this.#slots.set(instance, { value, accepted, by: life });
      check(
        instance === this.#highest + 1,
        () => `${life} is first to apply ${instance}, the log is at ${this.#highest}`,
      );
      if (this.#members.length > 0) this.votes.applied(life, instance, this.#members);
      this.#members = state.members;
      this.#highest = instance;
      this.#gtidSet = state.gtidSet;
      if (state.epoch > 0 && !this.#elections.has(state.epoch)) this.#elections.set(state.epoch, instance);
      if (accepted) this.#collectParts(value);
      for (const { gtid } of transactions) {
        check(!this.#order.has(gtid), () => `transaction ${gtid} is in the log twice`);
        this.#checkAscending(gtid);
        const place = this.#transactions.length;
        this.#order.set(gtid, place);
        const events = Buffer.concat(this.#parts.get(gtid) ?? []);
        const [writes, crc] = [this.#decode(events), crc32c(events)];
        this.#parts.delete(gtid);
        for (const written of Object.values(writes)) this.#values.set(written, place);
        this.#transactions.push({ gtid, crc, instance, writes });
      }
    } else {
      check(
        sameValue(slot.value, value),
        () => `two values in instance ${instance}: ${slot.by} applied ${textOf(slot.value)}, ${life} ${textOf(value)}`,
      );
      check(
        slot.accepted === accepted,
        () => `instance ${instance} ${textOf(value)}: accepted ${slot.accepted} by ${slot.by}, ${accepted} by ${life}`,
      );
    }
    if (instance % STATE_EVERY === 0) this.state(life, state);
  }

  #collectParts(value: LogValue): void {
    if (value.kind !== 'append') return;
    for (const item of value.items) {
      if (item.kind !== 'part') continue;
      if (item.first) this.#parts.set(item.gtid, []);
      this.#parts.get(item.gtid)?.push(item.events);
    }
  }

  /** A master numbers its transactions in the order of its binlog. The log must keep that order and leave none out. */
  #checkAscending(gtid: string): void {
    const { uuid, gno } = parseGtid(gtid);
    const newest = this.#newestGnos.get(uuid) ?? 0;
    check(gno === newest + 1, () => `transaction ${gtid} is in the log right behind number ${newest}`);
    this.#newestGnos.set(uuid, gno);
  }

  /** Checks an installed snapshot. It must match the log up to its instance and be ahead of the node's old state. */
  installed(life: string, state: ReplicatedState): void {
    const { appliedIndex } = state;
    const before = this.#appliedBy.get(life) ?? 0;
    check(appliedIndex > before, () => `${life} went back from ${before} to a snapshot of ${appliedIndex}`);
    check(
      appliedIndex <= this.#highest,
      () => `${life} has a snapshot of ${appliedIndex}, the log is at ${this.#highest}`,
    );
    const held = this.#transactions.filter(({ instance }) => instance <= appliedIndex).map(({ gtid }) => gtid);
    const missing = held.find((gtid) => !state.gtidSet.contains(gtid));
    check(missing === undefined, () => `${life} has a snapshot of ${appliedIndex} without ${missing}`);
    check(
      state.gtidSet.count() === held.length,
      () => `${life} has a snapshot of ${appliedIndex} with more than the log`,
    );
    this.#appliedBy.set(life, appliedIndex);
    this.state(life, state);
  }

  /** `known` is the highest instance that any node knew to be chosen when the read barrier began. */
  passedBarrier(life: string, known: number, applied: number): void {
    check(applied >= known, () => `${life} passed a barrier at ${applied}, ${known} was chosen before it began`);
  }

  state(life: string, state: ReplicatedState): void {
    const json = stateToJson(state);
    const known = this.#states.get(state.appliedIndex);
    if (known === undefined) this.#states.set(state.appliedIndex, json);
    else check(known === json, () => `${life} has another state after ${state.appliedIndex}: ${json}, not ${known}`);
  }
}

/** Gives the same result as comparing by textOf(), but builds no text for appends, which are the most common values. */
function sameValue(a: LogValue, b: LogValue): boolean {
  if (a.kind !== 'append' || b.kind !== 'append') return textOf(a) === textOf(b);
  if (a.epoch !== b.epoch || a.follows !== b.follows || a.items.length !== b.items.length) return false;
  return a.items.every((item, i) => {
    const other = b.items[i] as typeof item;
    if (item.kind === 'file' || other.kind === 'file') {
      return item.kind === 'file' && other.kind === 'file' && item.name === other.name;
    }
    const { gtid, crc, events } = other;
    return item.gtid === gtid && item.crc === crc && item.events.length === events.length;
  });
}

/** Describes a value as text. Binlog events are represented by their checksum and length. */
function textOf(value: LogValue): string {
  if (value.kind !== 'append') return JSON.stringify(value);
  const items = value.items.map((item) =>
    item.kind === 'file' ? `file ${item.name}` : `${item.gtid}/${item.crc}/${item.events.length}`,
  );
  return `append ${value.epoch} ${value.follows} ${items.join(' ')}`;
}
