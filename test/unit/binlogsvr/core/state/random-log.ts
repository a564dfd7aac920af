// Generates logs with values of every kind. Most values fit the state, and the others miss it by a little.

import { crc32 } from 'node:zlib';
import { epochOf, instanceId, nodeId } from '../../../../../base/brands.ts';
import { Prng } from '../../../../../base/prng.ts';
import { LOG_VERSION_OF } from '../../../../../binlogsvr/core/state/log-version.ts';
import { apply, initialState } from '../../../../../binlogsvr/core/state/state-machine.ts';
import type { Applied, ReplicatedState } from '../../../../../binlogsvr/core/state/state-types.ts';
import type { AppendItem, LogValue, Member } from '../../../../../binlogsvr/core/state/values.ts';
import { EVENT_TYPE, encodeEvent } from '../../../../../mysql/binlog/binlog-event.ts';

export const UUID = 'aaaaaaaa-0000-0000-0000-000000000001';
export const NOW = 1_800_000_000;

export type Step = Readonly<{ before: ReplicatedState; after: ReplicatedState; applied: Applied }>;
type Kind = LogValue['kind'];
type Fields = { [K in Kind]: () => Omit<Extract<LogValue, { kind: K }>, 'kind'> };

/** Returns the events of one statement. It began at the second `began`, and was committed at `committed`, if not 0. */
export function eventsOf(sql: string, began = NOW, committed = began): Buffer {
  const gtid = Buffer.alloc(50);
  gtid[17] = 1; // This is the transaction's number.
  gtid[25] = 2; // A logical clock follows.
  gtid.writeBigUInt64LE(BigInt(committed) * 1_000_000n, 42);
  const query = Buffer.concat([Buffer.alloc(13), Buffer.from(`d\0${sql}`)]);
  query[8] = 1; // This is the length of the schema's name.
  return Buffer.concat([
    encodeEvent({ type: EVENT_TYPE.GTID, serverId: 1, timestamp: began, body: gtid }),
    encodeEvent({ type: EVENT_TYPE.QUERY, serverId: 1, timestamp: began, body: query }),
  ]);
}

const STATEMENTS = [
  'CREATE TABLE t (id INT)',
  'GRANT SELECT ON d.* TO u',
  'FLUSH PRIVILEGES',
  'ALTER EVENT e DISABLE',
  'ALTER EVENT É DISABLE',
  'ALTER EVENT f DISABLE',
  'ALTER EVENT E ENABLE',
  'ALTER EVENT e RENAME TO f',
  'ALTER EVENT g RENAME TO e',
  'DROP EVENT f',
  'DROP DATABASE d',
];
const CHECK =
  '{"epoch":1,"off":"","stalled":"","pass":null,"last":null,"findings":[],"masters":[],"wereEqual":[],"clones":{}}';
const FREQUENT: readonly Kind[] = [
  ...Array.from({ length: 14 }, () => 'append' as const),
  ...(['elect', 'elect', 'elect', 'renew', 'renew', 'transfer', 'skip', 'skip'] as const),
  ...(['demote', 'demote', 'demote', 'replaceMember', 'replaceMember'] as const),
];

class Author {
  readonly #random: Prng;
  readonly #version: number;
  /** The second chunk of the last transaction that was cut in two. */
  #rest: AppendItem | null = null;
  #transactions = 3;

  constructor(seed: number, version: number) {
    this.#random = new Prng(seed);
    this.#version = version;
  }

  next(state: ReplicatedState): LogValue {
    const random = this.#random;
    const fields = this.#fields(state);
    const known = [...(Object.keys(fields) as Kind[]), ...FREQUENT].filter(
      (kind) => LOG_VERSION_OF[kind] <= this.#version,
    );
    const kind = state.baseline === null && random.chance(1, 4) ? 'baseline' : random.pick(known);
    return { kind, ...fields[kind]() } as LogValue;
  }

  #fields(state: ReplicatedState): Fields {
    const random = this.#random;
    const near = (n: number): number => (random.chance(5, 6) ? n : Math.abs(n + random.pick([-1, 1])));
    const mostly = (text: string): string => (random.chance(5, 6) ? text : random.pick(['', 'a']));
    const text = (): string => random.pick(['', 'a', 'b']);
    const node = () => nodeId(1 + random.below(6));
    const epoch = () => epochOf(near(state.epoch));
    const executed = () => ({ executedUpTo: instanceId(near(state.lastTransactionIndex)) });
    const incarnation = () => this.#maybe({ incarnation: 1 + random.below(2) });
    const config = () => ({ configVersion: near(state.configVersion) });
    const decided = () => (state.epoch < 2 ? {} : this.#maybe({ epoch: epoch() }));
    const { lastDefinition } = state.sites;
    return {
      noop: () => ({}),
      allowBatches: () => ({}),
      beginVersion5: () => ({}),
      baseline: () => ({
        node: node(),
        gtidSet: `${UUID}:1-3`,
        members: [1, 2, 3].map((n) => ({ node: nodeId(n), storeId: `s${n}${text()}` })),
        ...(this.#version > 0 ? this.#maybe({ logVersion: this.#version }) : {}),
        ...(this.#version >= 2 ? this.#maybe({ source: 'a' }) : {}),
      }),
      append: () => ({
        epoch: epoch(),
        follows: near(state.appendSeq),
        items: Array.from({ length: random.below(4) }, () => this.#item()),
      }),
      elect: () => ({ node: node(), basedOnEpoch: epoch(), ...executed(), ...incarnation() }),
      renew: () => ({ epoch: epoch(), renewal: near(state.renewal + 1), ...incarnation() }),
      fence: () => ({ epoch: epoch(), basedOnRenewal: near(state.renewal), by: node(), release: random.chance(1, 3) }),
      transfer: () => ({ epoch: epoch(), to: node(), ...executed() }),
      skip: () => ({ epoch: epoch(), gtids: mostly(`${UUID}:${1 + random.below(this.#transactions)}`) }),
      replaceStore: () => {
        const member = random.pick([this.#member(), ...state.members]);
        return {
          node: member.node,
          oldStoreId: mostly(member.storeId),
          newStoreId: `n${state.appliedIndex}`,
          ...config(),
        };
      },
      addMember: () => ({ member: this.#member(), ...config() }),
      addLearner: () => ({ member: this.#member(), ...config() }),
      removeMember: () => ({ node: node(), ...config() }),
      replaceMember: () => ({ node: node(), member: this.#member(), ...config() }),
      setElection: () => ({
        node: node(),
        election: random.pick(['neutral', 'prefer', 'never'] as const),
        ...config(),
      }),
      setMaintenance: () => ({ node: node(), on: random.chance(1, 3), ...config() }),
      setWantedVoters: () => ({ voters: random.pick([0, 1, 3, 9, 10]), ...config() }),
      finalizeUpgrade: () => ({ mysqlSeries: random.pick(['', '8.0', '8.4', '9.7', '9.10', '9.10.1']) }),
      changeSettings: () => ({
        version: near(state.settings.version),
        set: [{ name: `log.${text()}`, value: text() }],
        unset: ['log.c', `log.${text()}`],
      }),
      setHolds: () => ({
        version: near(state.holds.version),
        list: [{ name: text(), from: state.lastTransactionIndex, next: state.appliedIndex }].slice(random.below(2)),
      }),
      setCheck: () => ({ version: near(state.check.version), json: mostly(CHECK) }),
      setPause: () => ({ version: near(state.pause.version), since: near(0), until: near(9), by: text() }),
      markHistory: () => ({ nonce: random.below(1000) }),
      setOperation: () => ({
        version: near(state.operation.version),
        id: mostly('b'),
        what: mostly('swap'),
        by: text(),
        since: random.below(9),
      }),
      changeSource: () => ({ from: mostly(state.source), to: text(), ...decided() }),
      demote: () => ({
        operation: mostly(state.operation.id),
        demotions: near(state.sites.demotions),
        to: text(),
        ...decided(),
        ...(lastDefinition === undefined || random.chance(1, 4) ? {} : { lastDefinition }),
      }),
      setSiteRecord: () => ({
        name: random.pick(['wayBack', 'sourceHistory', 'skipped', 'upkeep']),
        from: text(),
        to: text(),
      }),
    };
  }

  #maybe<const T extends object>(fields: T): T | Record<never, never> {
    return this.#random.chance(1, 2) ? fields : {};
  }

  #member(): Member {
    const random = this.#random;
    const node = 1 + random.below(6);
    const mostlyOwn = (): number => (random.chance(5, 6) ? node : 1 + random.below(6));
    const ports = { rw: 0, ro: 0, dump: 0, mysql: 0, http: 0, [random.pick(['rw', 'ro', 'dump', 'mysql', 'http'])]: 7 };
    return {
      node: nodeId(node),
      storeId: `s${mostlyOwn()}${random.pick(['', '', 'a', 'b'])}`,
      ...this.#maybe({ kind: random.pick(['learner', 'learner', 'witness'] as const) }),
      ...this.#maybe({ election: random.pick(['prefer', 'prefer', 'never'] as const) }),
      ...(this.#version > 0 && random.chance(1, 8) ? { maintenance: true } : {}),
      address: { host: random.pick(['a', 'b']), rpc: mostlyOwn(), ...this.#maybe({ ports }) },
    };
  }

  #item(): AppendItem {
    const random = this.#random;
    const rest = this.#rest;
    this.#rest = null;
    if (rest !== null && random.chance(5, 6)) return rest;
    if (random.chance(1, 5)) {
      const tells = random.chance(5, 6) ? { tellsXa: true as const } : {};
      return { kind: 'file', name: `binlog.${this.#transactions}`, formatDescription: random.bytes(3), ...tells };
    }
    if (random.chance(9, 10)) this.#transactions += 1;
    const began = NOW + random.pick([0, 1, 70_000, -300, 20_000_000]);
    const committed = random.pick([0, began + 2]);
    const events = random.chance(1, 10)
      ? random.bytes(6)
      : new Uint8Array(eventsOf(random.pick(STATEMENTS), began, committed));
    const part = { kind: 'part', gtid: `${UUID}:${this.#transactions}`, first: true, last: true } as const;
    const whole = { ...part, crc: crc32(events), events, ...this.#meaning() };
    if (random.chance(3, 4)) return whole;
    this.#rest = { ...whole, first: false, events: events.subarray(-4) };
    return { ...part, last: false, crc: 0, events: events.subarray(0, -4) };
  }

  #meaning(): Pick<Extract<AppendItem, { kind: 'part' }>, 'xa' | 'isOwnXa' | 'defines'> {
    const random = this.#random;
    if (random.chance(3, 4)) return random.chance(1, 4) ? { defines: true } : {};
    if (random.chance(1, 20)) return { xa: { kind: 'unclear', xid: '' } };
    const xa = { kind: random.pick(['prepare', 'commit', 'rollback'] as const), xid: random.pick(['x', 'y']) };
    return { xa, ...this.#maybe({ isOwnXa: true }) };
  }
}

/** Applies a random log that has no value above the log version `version`. */
export function randomLog(seed: number, version: number, length: number): readonly Step[] {
  const author = new Author(seed, version);
  let before = initialState();
  return Array.from({ length }, (_, i) => {
    const { state: after, applied } = apply(before, instanceId(i + 1), author.next(before));
    const step = { before, after, applied };
    before = after;
    return step;
  });
}
