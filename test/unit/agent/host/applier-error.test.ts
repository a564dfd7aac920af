import { expect, it } from 'vitest';
import { applierError } from '../../../../agent/host/sql-admin.ts';

const GTID = '3e11fa47-71ca-11e1-9e33-c80aa9429562:23';
const failed = (rest: string): string =>
  `Worker 1 failed executing transaction '${GTID}' at source log log.000001, end_log_pos 812; ${rest}`;

it.each([
  [1062, failed("Could not execute Write_rows event on table shop.users; Duplicate entry 'alice@example.com' for key")],
  [
    1396,
    failed("Error 'Operation CREATE USER failed' on query. Query: 'CREATE USER a IDENTIFIED WITH x AS '$A$005$hash''"),
  ],
])('what an applier stopped at (%i) is told without the data of users', (number, message) => {
  expect(applierError({ number, message })).toBe(`applier error ${number} in ${GTID} (agent.log says more)`);
});

it('a transaction that has no number is not named', () => {
  const message = "Error 'x' on query. Query: 'INSERT INTO t VALUES ('transaction 'secret'')'";
  expect(applierError({ number: 1, message })).toBe('applier error 1 (agent.log says more)');
});
