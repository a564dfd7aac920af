// Tests that the master's check of the accounts' password hashes does not block the agent.

import { expect, test } from 'vitest';
import { GrantTableCheck } from '../../../../agent/mysqld/grant-tables.ts';
import { internalPassword } from '../../../../base/accounts.ts';
import { hashMatchesInSteps } from '../../../../mysqld/accounts/password-hash.ts';
import { AGENT_ACCOUNT, hashOf } from '../../../../mysqld/accounts/service-accounts.ts';

const clusterSecret = 's'.repeat(32);
const hash = hashOf(clusterSecret, 'agent');

test('A hash that is judged in steps matches only its own password.', async () => {
  expect(await hashMatchesInSteps(hash, internalPassword(clusterSecret, 'agent'), async () => {})).toBe(true);
  expect(await hashMatchesInSteps(hash, 'another', async () => {})).toBe(false);
});

test('The check pauses while it judges a new hash, and judges it only once.', async () => {
  const check = new GrantTableCheck({ clusterSecret, tls: null });
  const rows = [[{ User: AGENT_ACCOUNT.user, Host: AGENT_ACCOUNT.host, authentication_string: hash }]];
  let pauses = 0;
  const pause = async (): Promise<void> => {
    pauses += 1;
  };
  await check.judgeHashes(rows, pause);
  expect(pauses).toBe(20);
  await check.judgeHashes(rows, pause);
  expect(pauses).toBe(20);
});
