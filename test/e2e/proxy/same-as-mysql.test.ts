// Runs the same sessions through the statement-aware port and on a single MySQL server, and compares all answers.

import { afterAll, beforeAll, expect, test } from 'vitest';
import { type Scenario, scenarioOf } from '../../support/differential/sessions/generator.ts';
import { MENDED } from '../../support/differential/sessions/mended.ts';
import { hasSwitchover, Search } from '../../support/differential/sessions/search.ts';
import { ComparedServers } from '../../support/differential/sessions/servers.ts';
import { count } from '../../support/tier.ts';

const FIRST_SEED = Number(process.env['PHXSQL_SESSION_SEED'] ?? 1);
const COUNT = Number(process.env['PHXSQL_SESSIONS'] ?? count(1000, 44));
const SHRINK_MS = 1000 * Number(process.env['PHXSQL_SHRINK_SECONDS'] ?? 120);
const TIMEOUT_MS = 600_000 + 2000 * COUNT;

const scenarios = [...MENDED, ...Array.from({ length: COUNT }, (_, i) => scenarioOf(FIRST_SEED + i))];
let servers: ComparedServers;
let search: Search;

beforeAll(async () => {
  servers = await ComparedServers.start();
  search = new Search(servers);
});
afterAll(() => servers?.[Symbol.asyncDispose]());

async function expectSameAnswers(some: readonly Scenario[]): Promise<void> {
  const report = await search.differences(some, SHRINK_MS);
  console.log(report || `${some.length} scenarios agree. ${search.answers} answers have been compared so far.`);
  expect(report.split('\n')[0]).toBe('');
}

test('sessions get the answers of MySQL while replicas lag', { timeout: TIMEOUT_MS }, async () => {
  await expectSameAnswers(scenarios.filter((each) => !hasSwitchover(each)));
  expect(await servers.readsOnReplicas()).toBeGreaterThan(COUNT / 2);
});

test('sessions get the answers of MySQL across a switchover', { timeout: TIMEOUT_MS }, async () => {
  await expectSameAnswers(scenarios.filter(hasSwitchover));
});
