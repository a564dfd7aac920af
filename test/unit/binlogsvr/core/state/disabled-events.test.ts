import { crc32 } from 'node:zlib';
import { describe, expect, test } from 'vitest';
import { epochOf, instanceId, nodeId } from '../../../../../base/brands.ts';
import { Prng } from '../../../../../base/prng.ts';
import {
  afterDefinition,
  afterDefinitionBeforeVersion3,
  type DisabledEvents,
} from '../../../../../binlogsvr/core/state/disabled-events.ts';
import { apply, initialState, stateFromJson, stateToJson } from '../../../../../binlogsvr/core/state/state-machine.ts';
import type { ReplicatedState } from '../../../../../binlogsvr/core/state/state-types.ts';
import { EVENT_TYPE, encodeEvent } from '../../../../../mysql/binlog/binlog-event.ts';
import { DISABLED_EVENTS_MAX } from '../../../../../mysql/binlog/event-statement.ts';

/** The flags, the catalog, the time zone, the invoker, two updated schemas and the microseconds. */
const STATUS = Buffer.from(
  '\0\0\0\0\0\x06\x03std\x05\x03UTC\x0b\x01\x11\x01%\x0c\x02d\0\x11\0\x0d\x11\x11\x11',
  'latin1',
);
const XID = Buffer.from([17, 1, 0, 0, 0, 0, 0, 0, 0]);
const WITH_XID = Buffer.concat([STATUS, XID]);

/** A DDL transaction as it is in the binlog: a GTID event, and the statement. */
function definition(sql: string, status: Buffer = WITH_XID): Buffer {
  const gtid = encodeEvent({ type: EVENT_TYPE.GTID, serverId: 1, timestamp: 0, body: Buffer.alloc(42) });
  const head = Buffer.alloc(13);
  head.writeUInt8(1, 8);
  head.writeUInt16LE(status.length, 11);
  const body = Buffer.concat([head, status, Buffer.from(`d\0${sql}`)]);
  return Buffer.concat([gtid, encodeEvent({ type: EVENT_TYPE.QUERY, serverId: 1, timestamp: 0, body })]);
}

const EVERY = 'ON SCHEDULE EVERY 1 DAY';

describe.each([
  ['from', afterDefinition],
  ['before', afterDefinitionBeforeVersion3],
])('disabled events, %s log version 3', (_, afterTransaction) => {
  const following = (...statements: string[]): DisabledEvents =>
    statements.reduce<DisabledEvents>((disabled, sql) => afterTransaction(disabled, definition(sql)), []);

  test.each([
    [[`CREATE EVENT e ${EVERY} DO SELECT 1`], []],
    [[`CREATE EVENT e ${EVERY} DISABLE DO SELECT 1`], ['`d`.`e`']],
    [[`CREATE EVENT E ${EVERY} DISABLE DO SELECT 1`, 'ALTER EVENT e ENABLE'], []],
    [[`CREATE EVENT e ${EVERY} DO SELECT 1`, 'ALTER EVENT E DISABLE', 'ALTER EVENT e DISABLE'], ['`d`.`e`']],
    [['ALTER EVENT e DISABLE', `ALTER EVENT e ${EVERY}`], ['`d`.`e`']],
    [['ALTER EVENT e DISABLE', 'ALTER EVENT e RENAME TO x.f'], ['`x`.`f`']],
    [['ALTER EVENT e DISABLE', 'ALTER EVENT e RENAME TO f ENABLE'], []],
    [['ALTER EVENT e DISABLE', 'DROP EVENT e'], []],
    [['ALTER EVENT e RENAME TO f'], []],
    [['ALTER EVENT f DISABLE', 'ALTER EVENT e RENAME TO f'], []],
    [['ALTER EVENT e DISABLE', 'ALTER EVENT x.e DISABLE', 'DROP DATABASE d'], ['`x`.`e`']],
    [['ALTER EVENT e DISABLE', 'CREATE TABLE t (id INT)'], ['`d`.`e`']],
  ])('%j', (statements, disabled) => {
    expect(following(...statements)).toEqual(disabled);
  });

  test('CREATE EVENT IF NOT EXISTS counts only if it created the event', () => {
    const create = (state: string): string => `CREATE EVENT IF NOT EXISTS e ${EVERY} ${state} DO SELECT 1`;
    expect(afterTransaction(['`d`.`e`'], definition(create('ENABLE'), STATUS))).toEqual(['`d`.`e`']);
    expect(afterTransaction([], definition(create('DISABLE'), STATUS))).toEqual([]);
    expect(afterTransaction([], definition(create('DISABLE')))).toEqual(['`d`.`e`']);
  });

  test('damaged status variables stop no node', () => {
    const random = new Prng(1);
    for (let round = 0; round < 2000; round += 1) {
      const status = Buffer.from(WITH_XID.subarray(0, 1 + random.below(WITH_XID.length)));
      status[random.below(status.length)] = random.below(round % 2 === 0 ? 20 : 256);
      expect([[], ['`d`.`e`']]).toContainEqual(afterTransaction([], definition('ALTER EVENT e DISABLE', status)));
    }
  });

  test('are bounded: the newest stay', () => {
    const many = Array.from({ length: DISABLED_EVENTS_MAX + 5 }, (_, i) => `ALTER EVENT e${i} DISABLE`);
    const disabled = following(...many);
    expect(disabled).toHaveLength(DISABLED_EVENTS_MAX);
    expect(disabled.at(-1)).toBe(`\`d\`.\`e${DISABLED_EVENTS_MAX + 4}\``);
  });

  test('have names that MySQL takes: a longer one was misread, and every node would keep it', () => {
    const long = 'a'.repeat(65);
    expect(
      following('ALTER EVENT e DISABLE', `ALTER EVENT ${long} DISABLE`, `ALTER EVENT e RENAME TO ${long}`),
    ).toEqual(['`d`.`e`']);
    expect(following(`ALTER EVENT ${long.slice(1)} DISABLE`)).toHaveLength(1);
  });

  test('are the same list after whatever is not about them, or cannot be read', () => {
    const disabled = following('ALTER EVENT e DISABLE');
    for (const bytes of [
      Buffer.alloc(0),
      Buffer.from('no events at all, but longer than a header'),
      definition('x').subarray(0, 70),
    ])
      expect(afterTransaction(disabled, bytes)).toBe(disabled);
  });
});

describe('only from log version 3 on, the list follows a statement', () => {
  const disable = definition(`ALTER EVENT e DISABLE DO ${'DO 1; '.repeat(20)}`);
  const gtidBytes = disable.readUInt32LE(9);
  const userVariable = encodeEvent({ type: 14, serverId: 1, timestamp: 0, body: Buffer.from('\x01\0\0\0t\x01') });

  test.each([
    [
      'that comes after a user variable',
      Buffer.concat([disable.subarray(0, gtidBytes), userVariable, disable.subarray(gtidBytes)]),
    ],
    ['whose end is in a later chunk', disable.subarray(0, -50)],
  ])('%s', (_, events) => {
    expect(afterDefinition([], events)).toEqual(['`d`.`e`']);
    expect(afterDefinitionBeforeVersion3([], events)).toEqual([]);
  });

  test('but no version follows one that is not the last event of its transaction', () => {
    const events = Buffer.concat([disable, definition('COMMIT').subarray(gtidBytes)]);
    expect([afterDefinition([], events), afterDefinitionBeforeVersion3([], events)]).toEqual([[], []]);
  });

  test('but no version follows one behind an event that belongs to no definition, or has no size', () => {
    const [gtid, statement] = [disable.subarray(0, gtidBytes), disable.subarray(gtidBytes)];
    const xid = encodeEvent({ type: EVENT_TYPE.XID, serverId: 1, body: Buffer.alloc(8) });
    const empty = Buffer.from(userVariable).fill(0, 9, 13);
    for (const head of [[userVariable], [gtid, xid], [gtid, empty]])
      expect(afterDefinition([], Buffer.concat([...head, statement]))).toEqual([]);
  });

  test('that spells the name without its accents', () => {
    expect(afterDefinition(['`d`.`café`'], definition('ALTER EVENT CAFE ENABLE'))).toEqual([]);
    expect(afterDefinitionBeforeVersion3(['`d`.`café`'], definition('ALTER EVENT CAFE ENABLE'))).toEqual([
      '`d`.`café`',
    ]);
  });
});

test.each([
  [2, []],
  [3, ['`d`.`e`']],
])('in a log of version %i, a statement in two chunks disables %j once it is complete', (logVersion, disabled) => {
  const bytes = definition(`ALTER EVENT e DISABLE DO ${'DO 1; '.repeat(20)}`);
  const append = (state: ReplicatedState, events: Buffer, first: boolean, last = !first): ReplicatedState => {
    const gtid = 'aaaaaaaa-0000-0000-0000-000000000001:1';
    const items = [{ kind: 'part', gtid, first, last, crc: last ? crc32(bytes) : 0, events }] as const;
    const value = { kind: 'append', epoch: state.epoch, follows: state.appendSeq, items } as const;
    const { applied, state: next } = apply(state, instanceId(state.appliedIndex + 1), value);
    expect(applied.reason).toBe('');
    return next;
  };
  const open = { ...initialState(), epoch: epochOf(1), master: nodeId(1), open: true, logVersion };
  const begun = append(open, bytes.subarray(0, -50), true);
  expect(begun.disabledEvents).toEqual([]);
  const saved = stateFromJson(stateToJson(begun));
  expect(append(saved, bytes.subarray(-50), false).disabledEvents).toEqual(disabled);
  // In one piece it counts in every version.
  expect(append(open, bytes, true, true).disabledEvents).toEqual(['`d`.`e`']);
});
