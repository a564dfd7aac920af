import { expect, test } from 'vitest';
import { needsClone, sureToHave } from '../../../../binlogsvr/api/mysqld-progress.ts';
import { GtidSet } from '../../../../mysql/gtid/gtid-set.ts';
import type { AgentReport } from '../../../../proto/binlogsvr-types.ts';
import { replicaReport } from '../../../support/fakes/agent-report.ts';

const UUID = '3e11fa47-71ca-11e1-9e33-c80aa9429562';
const set = (text: string): GtidSet => GtidSet.parse(text);
const sure = (report: Partial<AgentReport>): string | undefined => {
  const full = replicaReport(report);
  return sureToHave(full, set(full.gtidExecuted))?.toString();
};

test('a mysqld that is still starting is not taken for an empty one', () => {
  expect(sure({ role: 'recovering', gtidExecuted: '' })).toBeUndefined();
  expect(sure({ role: 'recovering', gtidExecuted: `${UUID}:1-9` })).toBe(`${UUID}:1-9`);
  expect(sure({ role: 'replica', gtidExecuted: '' })).toBe('');
});

test('a clone in progress counts with the GTIDs that it began with', () => {
  expect(sure({ role: 'recovering', gtidExecuted: '', cloneBase: `${UUID}:1-5` })).toBe(`${UUID}:1-5`);
});

test('a mysqld that lacks purged transactions needs a re-clone, once the agent has checked it', () => {
  const needs = (report: AgentReport | null, executed = ''): string =>
    needsClone(report, set(executed), set(`${UUID}:1-4`));
  expect(needs(null)).toBe('');
  expect(needs(replicaReport({ role: 'recovering' }))).toBe('');
  expect(needs(replicaReport())).toContain(`no longer holds: ${UUID}:1-4`);
  expect(needs(replicaReport({ gtidExecuted: `${UUID}:1-4` }), `${UUID}:1-4`)).toBe('');
});
