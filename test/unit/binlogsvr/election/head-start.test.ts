import { expect, test } from 'vitest';
import { epochOf, nodeId } from '../../../../base/brands.ts';
import { HeadStart } from '../../../../binlogsvr/election/head-start.ts';
import { replicaReport } from '../../../support/fakes/agent-report.ts';

const TERM = { open: true, epoch: epochOf(4), master: nodeId(2) };
const AGREED = { ...replicaReport(), takesOver: 3, attachesAtTransfer: true };

test.each([
  ['another node is named', { master: nodeId(3) }, {}],
  ['the agent has agreed to another epoch', {}, { takesOver: 2 }],
  ['the binlog has to be rotated first', {}, { attachesAtTransfer: false }],
])('sync does not attach at a Transfer if %s', (_, term, report) => {
  const headStart = new HeadStart(2);
  expect(headStart.transferred({ ...TERM, ...term }, { ...AGREED, ...report })).toBe(false);
  expect(headStart.applyTo(AGREED, TERM).attachEpoch).toBe(0);
});

test.each([
  ['the epoch is released', { open: false }, {}],
  ['the next epoch begins', { epoch: epochOf(5) }, {}],
  ['mysqld is restarted', {}, { mysqldPid: 4711 }],
  ['the agent is restarted', {}, { incarnation: 4711 }],
  ['the agent takes charge', {}, { role: 'promoting' as const }],
])('the head start outlasts a late report, and ends for good when %s', (_, term, report) => {
  const headStart = new HeadStart(2);
  expect(headStart.transferred(TERM, AGREED)).toBe(true);
  expect(headStart.applyTo(replicaReport(), TERM).attachEpoch).toBe(4);
  expect(headStart.applyTo({ ...AGREED, ...report }, { ...TERM, ...term }).attachEpoch).toBe(0);
  expect(headStart.applyTo(AGREED, TERM).attachEpoch).toBe(0);
});
