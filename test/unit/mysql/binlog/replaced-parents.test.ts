import { expect, test } from 'vitest';
import { EVENT_TYPE, encodeEvent } from '../../../../mysql/binlog/binlog-event.ts';
import { withoutReplicaCascades } from '../../../../mysql/binlog/replaced-parents.ts';
import { ROWS_FLAG } from '../../../../mysql/binlog/rows-event.ts';
import { without } from '../../../script/steps.ts';

const { CASCADES_ARE_LOGGED: LOGGED, ENDS_STATEMENT: END, NO_FOREIGN_KEY_CHECKS: UNCHECKED } = ROWS_FLAG;
const { DELETE_ROWS, UPDATE_ROWS, WRITE_ROWS } = EVENT_TYPE;

const rows = (type: number, flags: number): Buffer =>
  encodeEvent({ type, serverId: 1, body: Buffer.from([7, 0, 0, 0, 0, 0, flags, 0, 2, 0, 1, 1, 0, 5]) });
const replace = (deleteFlags: number): Buffer[] => [rows(DELETE_ROWS, deleteFlags), rows(WRITE_ROWS, LOGGED | END)];

test('the deletion of a REPLACE is applied without foreign key checks, and the original event is not changed', () => {
  const events = replace(LOGGED);
  expect(withoutReplicaCascades(events)).toEqual(replace(LOGGED | UNCHECKED));
  expect(events).toEqual(replace(LOGGED));
});

test('without replace-does-not-cascade-on-replicas a replica would follow the foreign keys', () => {
  without('replace-does-not-cascade-on-replicas');
  expect(withoutReplicaCascades(replace(LOGGED))).toEqual(replace(LOGGED));
});

test.each([
  ['a REPLACE of a master that does not log its cascades', [rows(DELETE_ROWS, 0), rows(WRITE_ROWS, END)]],
  ['a DELETE', [rows(DELETE_ROWS, LOGGED | END)]],
  ['an upsert', [rows(UPDATE_ROWS, LOGGED), rows(WRITE_ROWS, LOGGED | END)]],
])('%s stays as it is', (_, events) => {
  expect(withoutReplicaCascades(events)).toBe(events);
});
