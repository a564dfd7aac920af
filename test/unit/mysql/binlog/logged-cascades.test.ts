import { expect, test } from 'vitest';
import { EVENT_TYPE, encodeEvent } from '../../../../mysql/binlog/binlog-event.ts';
import { withReplicaFlags } from '../../../../mysql/binlog/logged-cascades.ts';
import { ROWS_FLAG } from '../../../../mysql/binlog/rows-event.ts';
import { without } from '../../../script/steps.ts';

const { CASCADES_ARE_LOGGED: LOGGED, ENDS_STATEMENT: END, NO_FOREIGN_KEY_CHECKS: UNCHECKED } = ROWS_FLAG;
const { DELETE_ROWS, PARTIAL_UPDATE_ROWS, QUERY, TABLE_MAP, UPDATE_ROWS, WRITE_ROWS } = EVENT_TYPE;

const event = (type: number, flags: number): Buffer =>
  encodeEvent({ type, serverId: 1, body: Buffer.from([7, 0, 0, 0, 0, 0, flags, 0, 2, 0, 1, 1, 0, 5]) });
const statement = (flags: number): Buffer[] => [
  ...[DELETE_ROWS, UPDATE_ROWS, PARTIAL_UPDATE_ROWS].map((type) => event(type, flags)),
  event(WRITE_ROWS, flags | END),
];

test('rows with logged cascades are applied without foreign key checks, and the original events are not changed', () => {
  const events = statement(LOGGED);
  expect(withReplicaFlags(events)).toEqual(statement(LOGGED | UNCHECKED));
  expect(events).toEqual(statement(LOGGED));
});

test('without logged-cascades-are-not-followed a replica would follow the foreign keys', () => {
  without('logged-cascades-are-not-followed');
  expect(withReplicaFlags(statement(LOGGED))).toEqual(statement(LOGGED));
});

test.each([
  ['the rows of a master that does not log its cascades', statement(0)],
  ['other events with the same bit at that place', [event(QUERY, LOGGED), event(TABLE_MAP, LOGGED)]],
])('%s stay as they are', (_, events) => {
  expect(withReplicaFlags(events)).toBe(events);
});
