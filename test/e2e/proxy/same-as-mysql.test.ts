// Runs the same sessions through the ports of a cluster and on a single MySQL server, and compares all answers.

import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { scenarioOf } from '../../support/differential/sessions/generator.ts';
import { MENDED } from '../../support/differential/sessions/mended.ts';
import { Search } from '../../support/differential/sessions/search.ts';
import { ComparedServers } from '../../support/differential/sessions/servers.ts';
import { type Topic, topicOf } from '../../support/differential/sessions/step.ts';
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

async function expectSameAnswers(topic: Topic): Promise<void> {
  const some = scenarios.filter((each) => topicOf(each) === topic);
  const report = await search.differences(some, SHRINK_MS);
  console.log(report || `${some.length} scenarios agree. ${search.answers} answers have been compared so far.`);
  expect(report.split('\n')[0]).toBe('');
}

describe('with the default settings', { timeout: TIMEOUT_MS }, () => {
  test('sessions get the answers of MySQL while replicas lag', async () => {
    await expectSameAnswers('while replicas lag');
    expect(await servers.readsOnReplicas()).toBe(0);
  });

  test.each<Topic>([
    'while another session has locked a table',
    'when they log in from several addresses',
    'across a switchover',
    'on the read-only port',
  ])('sessions get the answers of MySQL %s', expectSameAnswers);
});

describe('with replica reads', { timeout: TIMEOUT_MS }, () => {
  beforeAll(() => servers.turnReplicaReadsOn());

  test('sessions get the answers of MySQL while replicas lag', async () => {
    const before = await servers.readsOnReplicas();
    await expectSameAnswers('while replicas lag');
    expect(await servers.readsOnReplicas()).toBeGreaterThan(before + COUNT / 4);
  });

  test.each<Topic>(['when they log in from several addresses', 'across a switchover'])(
    'sessions get the answers of MySQL %s',
    expectSameAnswers,
  );
});
