// Tests mysql/binlog/applier/logged-cascades.ts.

import { expect, test } from 'vitest';
import { ApplierInput } from '../../../../../mysql/binlog/applier/applier-input.ts';
import { EVENT_TYPE, encodeEvent } from '../../../../../mysql/binlog/binlog-event.ts';
import { ROWS_FLAG } from '../../../../../mysql/binlog/rows-event.ts';
import { without } from '../../../../script/steps.ts';
import { encode } from './rows-text.ts';

const { CASCADES_ARE_LOGGED: LOGGED, ENDS_STATEMENT: END, NO_FOREIGN_KEY_CHECKS: UNCHECKED } = ROWS_FLAG;
const { DELETE_ROWS, PARTIAL_UPDATE_ROWS, QUERY, TABLE_MAP, UPDATE_ROWS, WRITE_ROWS } = EVENT_TYPE;
const [PARENT, CHILD] = [7, 8];

const event = (type: number, flags: number, table = PARENT): Buffer =>
  encodeEvent({ type, serverId: 1, body: Buffer.from([table, 0, 0, 0, 0, 0, flags, 0, 2, 0, 1, 1, 0, 5]) });
const statement = (flags: number): Buffer[] => [
  event(TABLE_MAP, 0),
  ...[DELETE_ROWS, UPDATE_ROWS, PARTIAL_UPDATE_ROWS].map((type) => event(type, flags)),
  event(WRITE_ROWS, flags | END),
];
const cascade = (maps: readonly number[], parentFlags: number): Buffer[] => [
  ...maps.map((table) => event(TABLE_MAP, 0, table)),
  event(DELETE_ROWS, LOGGED | UNCHECKED, CHILD),
  event(DELETE_ROWS, parentFlags | END),
];

/** A large transaction arrives in pieces, so each event is passed on its own. */
function flagged(events: readonly Buffer[]): Buffer[] {
  const stage = new ApplierInput([]);
  return events.flatMap((each) => stage.push([each]));
}

test('rows with logged cascades are applied without foreign key checks, and the original events are not changed', () => {
  const events = statement(LOGGED);
  expect(flagged(events)).toEqual(statement(LOGGED | UNCHECKED));
  expect(events).toEqual(statement(LOGGED));
});

test('without logged-cascades-are-not-followed a replica would follow the foreign keys', () => {
  without('logged-cascades-are-not-followed');
  expect(flagged(statement(LOGGED))).toEqual(statement(LOGGED));
});

test('only a statement whose children have no table map has its cascades run by InnoDB', () => {
  const mapped = (flags: number) => cascade([PARENT, CHILD], flags);
  expect(flagged([...mapped(LOGGED), ...cascade([PARENT], LOGGED), ...mapped(LOGGED)])).toEqual([
    ...mapped(LOGGED | UNCHECKED),
    event(TABLE_MAP, 0),
    event(DELETE_ROWS, 0, CHILD),
    event(DELETE_ROWS, END),
    ...mapped(LOGGED | UNCHECKED),
  ]);
});

test('the checks are on only for a cascade that has rows without a table map, and for the row that caused it', () => {
  expect(flagged(encode('!g1 -c1 !c2 !x1 -p1 -a1 +a1', LOGGED))).toEqual([
    ...encode('!g1 !c1', LOGGED),
    ...encode('-c2 -x1 -p1', 0),
    ...encode('-a1 +a1', LOGGED | UNCHECKED),
  ]);
});

test('a new statement begins where the master turned its checks off or on', () => {
  expect(flagged(encode('+a1 !p1 -c1', 0))).toEqual(encode('+a1; !p1; -c1', 0));
});

test('without unmapped-cascades-are-followed a replica would keep those children', () => {
  without('unmapped-cascades-are-followed');
  expect(flagged(cascade([PARENT], LOGGED))).toEqual(cascade([PARENT], LOGGED | UNCHECKED));
});

test.each([
  ['the rows of a master that does not log its cascades', [...statement(0), ...statement(UNCHECKED)]],
  ['other events with the same bit at that place', [event(QUERY, LOGGED), event(TABLE_MAP, LOGGED)]],
])('%s stay as they are', (_, events) => {
  const passed = flagged(events);
  expect(passed).toEqual(events);
  for (const [i, each] of passed.entries()) expect(each).toBe(events[i]);
});
