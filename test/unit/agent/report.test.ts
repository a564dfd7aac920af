import { expect, test } from 'vitest';
import { composeReport, type OwnFacts } from '../../../agent/report.ts';
import type { AgentContext } from '../../../agent/shared/context.ts';
import { whyUnelectable } from '../../../binlogsvr/election/candidates.ts';
import { probe, view } from './decide-cases.ts';

test.each([
  [2_000, true, ''],
  [4_000, false, 'its mysqld does not answer'],
])('After %i ms of silence, whether a replica serves and is a candidate is %s.', (silentMs, serves, refusal) => {
  const watch = { silentMs, pid: 1, refusals: 0, probe: probe(), channel: { applier: true, receiver: 'ON' } };
  const context = { role: () => 'replica', watch, server: {}, views: { view: view() } } as unknown as AgentContext;
  const agent = composeReport(context, { exposure: {}, ignored: '', reason: 'follows node 2' } as OwnFacts);
  expect(agent.servingReads).toBe(serves);
  expect(whyUnelectable(view({ agent, agentAlive: true }))).toBe(refusal);
});
