// Tests when a DDL statement keeps a replica from being stopped.

import { expect, test } from 'vitest';
import { nodeId } from '../../../base/brands.ts';
import { type Consent, requireNoReplicatedDdl } from '../../../cli/commands/node/long-statements.ts';
import type { Reply } from '../../../observe/status/reply.ts';

function restartAfter(ms: number, consent: Consent = {}, agentAlive = true): void {
  const ddl = { gtid: 'u:7', statement: 'ALTER TABLE', table: 'shop.orders', stage: '', percent: 61, ms };
  const reply = { status: { view: { agentAlive, agent: { ddl } } } } as Reply;
  requireNoReplicatedDdl(2, new Map([[nodeId(2), reply]]), 'restart', consent);
}

test('a long statement is named with its progress', () => {
  expect(() => restartAfter(42_000)).toThrow(/node 2, .* running ALTER TABLE on shop.orders for 42 s, 61% done/);
});

test('a short statement, the last report of a dead agent, and --yes cause no refusal', () => {
  expect(() => restartAfter(2000)).not.toThrow();
  expect(() => restartAfter(42_000, {}, false)).not.toThrow();
  expect(() => restartAfter(42_000, { yes: true })).not.toThrow();
});
