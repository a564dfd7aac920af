// Knows which commits were acknowledged, on which disks they are, and which the operator has given up.

import { decodeValue, isAppend } from '../../../binlogsvr/core/state/value-codec.ts';
import type { MemoryDisk } from '../../support/fakes/memory-store.ts';
import { type Check, checkOf } from '../checkers/check.ts';
import { decodeEvents } from '../mysqld/storage/binlog-bytes.ts';
import type { DatadirSnapshot } from '../mysqld/storage/disk.ts';
import type { Host } from './host.ts';

const check: Check = checkOf('ledger');

const keysOfValue = new WeakMap<Uint8Array, readonly string[]>();

function keysIn(bytes: Uint8Array): readonly string[] {
  let keys = keysOfValue.get(bytes);
  if (keys === undefined) {
    const value = isAppend(bytes) ? decodeValue(bytes) : null;
    const items = value?.kind === 'append' ? value.items : [];
    keys = items.flatMap((item) => (item.kind === 'part' ? Object.keys(decodeEvents(item.events)) : []));
    keysOfValue.set(bytes, keys);
  }
  return keys;
}

/** With `onlyKnown`, it leaves out the tail, which a store that starts cannot tell from values that were never chosen. */
function keysOfStore({ records, base, saved }: MemoryDisk, onlyKnown: boolean): readonly string[] {
  const values = new Map<number, Uint8Array>();
  for (const record of records) if (record.kind === 'accepted') values.set(record.entry.instance, record.entry.value);
  const [from, to] = [base?.appliedIndex ?? 0, onlyKnown ? (saved?.appliedIndex ?? 0) : Number.POSITIVE_INFINITY];
  return [...values].flatMap(([instance, value]) => (instance > from && instance <= to ? keysIn(value) : []));
}

const keysOfData = ({ engine }: Pick<DatadirSnapshot, 'engine'>): readonly string[] => [...engine.rows.keys()];

/** Returns the rows on the disks that a node runs with. */
export function keysInUse({ node, mysqld }: Host, onlyKnown = false): readonly string[] {
  return [...keysOfStore(node.disk.memory, onlyKnown), ...(mysqld === null ? [] : keysOfData(mysqld.disk))];
}

/** Returns the rows on all disks of a host, including what is set aside or not mounted. */
export const keysOn = (host: Host, onlyKnown = false): readonly string[] => [
  ...keysOfStore(host.node.disk.memory, onlyKnown),
  ...keysBesideLog(host, onlyKnown),
];

/** Returns those that are not only in the log that the node runs with. */
export function keysBesideLog(host: Host, onlyKnown = true): readonly string[] {
  const { mysqld, asideData, asideStores, unmounted } = host;
  const stores = [...asideStores, ...(unmounted?.store ? [unmounted.store] : [])];
  const data = [...asideData, ...(unmounted?.data ? [unmounted.data] : [])];
  return [
    ...(mysqld === null ? [] : keysOfData(mysqld.disk)),
    ...stores.flatMap((store) => keysOfStore(store, onlyKnown)),
    ...data.flatMap(keysOfData),
  ];
}

export class Ledger {
  /** The acknowledged rows that the operator has neither destroyed nor given up. */
  readonly #owed = new Set<string>();

  get size(): number {
    return this.#owed.size;
  }

  acknowledged(key: string): void {
    this.#owed.add(key);
  }

  /** The operator has destroyed or given up all other rows. */
  keepOnly(keys: readonly string[]): void {
    const kept = new Set(keys);
    for (const key of this.#owed) if (!kept.has(key)) this.#owed.delete(key);
  }

  giveUp(isMeant: (key: string) => boolean): void {
    for (const key of this.#owed) if (isMeant(key)) this.#owed.delete(key);
  }

  /** Checks that the loss of no single host would lose a row (I1). */
  checkTwoHosts(hosts: readonly Host[]): void {
    const held = hosts.map((host) => new Set(keysOn(host)));
    for (const key of this.#owed) {
      const holders = hosts.filter((_, i) => held[i]?.has(key)).map(({ id }) => id);
      check(holders.length >= 2, () => `${key} was acknowledged, and is only on the hosts [${holders}]`);
    }
  }

  checkKept(hosts: readonly Host[]): void {
    const kept = new Set(hosts.flatMap((host) => keysOn(host)));
    for (const key of this.#owed) check(kept.has(key), () => `${key} was acknowledged, and the product has deleted it`);
  }

  /** `named` are the rows in the folders that an alarm names. */
  checkServed(master: Host, named: readonly string[]): void {
    const known = new Set([...keysOfData(master.mysqld?.disk as Pick<DatadirSnapshot, 'engine'>), ...named]);
    for (const key of this.#owed)
      check(known.has(key), () => `${key} was acknowledged, but node ${master.id} lacks it, and no alarm names it`);
  }
}
