import { expect, test } from 'vitest';
import { recoverDeletedBinlog, replaceDeletedBinlog } from '../../../../agent/recovery/deleted-binlog.ts';
import { GtidSet } from '../../../../mysql/gtid/gtid-set.ts';
import { NO_DELETIONS } from '../../../support/fakes/no-deletions.ts';
import { SET } from '../decide-cases.ts';
import { fail, LoneAgent, setOf } from '../lone-agent.ts';

async function withDeletions(deletions: (calls: string[]) => object): Promise<LoneAgent> {
  const agent = await LoneAgent.as('replica');
  Object.assign(agent.mysqld.binlog, { deletions: { ...NO_DELETIONS, ...deletions(agent.calls) } });
  return agent;
}

const WHOLE_LOG = `${setOf(1, 2)},${SET}`;
const NOTE = `note ${GtidSet.parse(WHOLE_LOG).sids()}`;

test.each([
  ['only old files are gone', {}, ['done', 'prune']],
  ['its end is gone', { isEndLost: true }, ['done', 'barrier', NOTE, 'discard()']],
  ["an unsynced master's end is gone", { isEndLost: true, unsynced: true }, ['done', 'discard()']],
  ['its end is gone and no majority answers', { isEndLost: true, isAlone: true }, ['RetryLaterError', 'barrier']],
])('a binlog is discarded only after its last commit was noted, when %s', async (_, facts, expected) => {
  const { isEndLost = false, unsynced = false, isAlone = false } = facts as Record<string, boolean>;
  const agent = await withDeletions((calls) => ({
    isEndLost: async () => isEndLost,
    pruneIndex: async () => calls.push('prune'),
  }));
  agent.mysqld.unsynced = unsynced;
  agent.news = { gtidSet: WHOLE_LOG };
  Object.assign(agent.mysqld.lastCommit, { note: async (uuids: string[]) => agent.calls.push(`note ${uuids}`) });
  if (isAlone) agent.before('barrier', fail);
  const outcome = await agent.outcome(recoverDeletedBinlog(agent.context));
  expect([outcome, ...agent.order('prune', 'barrier', NOTE, 'discard()')]).toEqual(expected);
});

test.each([
  ['present', ['done'], false],
  ['deleted', ['done', 'restore binlog.000007,binlog.000008', 'ENGINE LOGS', 'LOCAL BINARY LOGS'], false],
  ['renumbered', ['MysqldUnsafeError'], true],
])('a running mysqld whose binlog file is %s never uses a number twice', async (state, expected, condemned) => {
  const agent = await withDeletions((calls) => ({
    guardCurrentFile: async () => state,
    restoreNames: async (names: string[], listAgain: () => Promise<unknown[][]>) =>
      calls.push(`restore ${names} of ${(await listAgain())[0]?.length}`),
  }));
  agent.rowsOf = (sql) => (sql.startsWith('SHOW') ? [7, 8].map((n) => ({ Log_name: `binlog.00000${n}` })) : []);
  const outcome = await agent.outcome(replaceDeletedBinlog(agent.context));
  const order = agent.order('restore binlog.000007,binlog.000008', 'ENGINE LOGS', 'LOCAL BINARY LOGS');
  expect([outcome, ...order]).toEqual(expected);
  expect(agent.context.watch.facts(null, 0)).toMatchObject({ condemned });
});
