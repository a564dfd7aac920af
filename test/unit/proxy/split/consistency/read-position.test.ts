// Tests the states that say whom a session has to ask before another server may answer it.

import { expect, test } from 'vitest';
import { ReadPosition } from '../../../../../proxy/split/consistency/read-position.ts';
import { Watermark } from '../../../../../proxy/split/consistency/watermark.ts';
import { LOG } from '../fake-mysqld.ts';

const at = (gno: number): Watermark => Watermark.of(`${LOG}:1-${gno}`);

test('the master has to be asked after an answer without GTIDs, until one lists them', () => {
  const position = new ReadPosition();
  position.masterAnswered(at(5));
  position.masterAnswered(null);
  position.replicaReported(at(3));
  expect([position.master, position.seen.beyond(Watermark.NONE)]).toEqual(['unreported', `${LOG}:5`]);
  position.masterAnswered(at(7));
  expect([position.master, position.seen.beyond(Watermark.NONE)]).toEqual(['reported', `${LOG}:7`]);
});

test('a replica that has reported its position can be lost without a question to the log', () => {
  const position = new ReadPosition();
  position.replicaShowedRows();
  expect(position.replica).toBe('unreported');
  position.replicaReported(at(4));
  position.replicaLost();
  expect(position.replica).toBe('reported');
});

test('only the end of the log covers the rows of a lost replica, whatever other servers report', () => {
  const position = new ReadPosition();
  position.replicaShowedRows();
  position.replicaLost();
  position.replicaShowedRows();
  position.replicaReported(at(4));
  position.masterAnswered(at(5));
  expect(position.replica).toBe('lost unreported');
  position.logEndsAt(at(9));
  expect([position.replica, position.seen.beyond(Watermark.NONE)]).toEqual(['reported', `${LOG}:9`]);
});
