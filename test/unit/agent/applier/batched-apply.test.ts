import { describe, expect, test } from 'vitest';
import { BatchedApply, WaitingReaders } from '../../../../agent/applier/batched-apply.ts';
import { decide } from '../../../../agent/decide.ts';
import { MysqldWatch } from '../../../../agent/mysqld/mysqld-watch.ts';
import { attachStatements } from '../../../../agent/mysqld/replica-channel.ts';
import type { TaskContext } from '../../../../agent/shared/context.ts';
import { silentLogger } from '../../../../base/ports.ts';
import type { MysqldAdmin } from '../../../../mysqld/mysqld-admin.ts';
import { without } from '../../../script/steps.ts';
import { HandClock } from '../../../support/fakes/hand-clock.ts';
import { channel, observe, probe, running, view } from '../decide-cases.ts';

const A = '11111111-1111-1111-1111-111111111111';
const security = { clusterSecret: 'a secret', tls: null };

describe('the user of the channel, which asks for batches or not', () => {
  const userOf = (logsReplicated: boolean, error: string, batchApply: boolean): string | undefined =>
    /USER = '(\w+)'/.exec(
      attachStatements(
        { host: 'h', port: 1 },
        security,
        logsReplicated,
        channel({ error, applierFailed: error.startsWith('applier') }),
        batchApply,
      ).join(),
    )?.[1];

  test('asks for them, except after an applier error, in a mysqld that logs what it replicates, or if the setting is off', () => {
    expect(userOf(false, '', true)).toBe('phxsql_batch');
    expect(userOf(false, 'applier error 1032', true)).toBe('phxsql_repl');
    expect(userOf(false, 'receiver error 2003', true)).toBe('phxsql_batch');
    expect(userOf(true, '', true)).toBe('phxsql_repl');
    expect(userOf(false, '', false)).toBe('phxsql_repl');
  });
});

describe('an applier error', () => {
  const decision = (batched: boolean) => {
    const stopped = channel({
      applier: false,
      error: 'applier error 1032',
      conflict: 'applier error 1032',
      applierFailed: true,
      batched,
    });
    return decide(observe({ attachedMs: 1_000, mysqld: running({ relation: 'behind', channel: stopped }) })).do;
  };

  test('in a batched stream has the stretch sent again, and only in an unbatched one costs the node its data', () => {
    expect([decision(true), decision(false)]).toEqual(['becomeReplica', 'fail']);
  });

  test('without batch-error-is-retried-unbatched the node is cloned for what a batch alone may have caused', () => {
    without('batch-error-is-retried-unbatched');
    expect(decision(true)).toBe('fail');
  });

  test('is followed by batches again only once mysqld has got past what the log held then', async () => {
    const said: string[] = [];
    const watch = {
      pid: 1,
      probe: probe({ gtidExecuted: `${A}:1-5` }),
      channel: channel({ batched: false }),
      probeNow: async () => (watch.channel = channel({ batched: true })),
    };
    const views = { view: view({ gtidSet: `${A}:1-9` }) };
    const admin = {
      runInBackground: async (statements: string[]) => statements.map((sql) => (said.push(sql) ? [] : [])),
    };
    const options = { batchApply: true, security, self: { id: 1 } };
    const context = { watch, views, admin, options, role: () => 'replica', clock: new HandClock(), log: silentLogger };
    const batchedApply = new BatchedApply(context as unknown as TaskContext);
    const asksForBatches = async (): Promise<boolean> => {
      for (let i = 0; i < 2; i += 1) await batchedApply.due()?.();
      return said.some((sql) => sql.startsWith("START REPLICA IO_THREAD USER = 'phxsql_batch'"));
    };
    expect(await asksForBatches()).toBe(false);
    views.view = view({ gtidSet: `${A}:1-500` });
    watch.probe = probe({ gtidExecuted: `${A}:1-8` });
    expect(await asksForBatches()).toBe(false);
    watch.probe = probe({ gtidExecuted: `${A}:1-9` });
    expect(await asksForBatches()).toBe(true);
    await asksForBatches();
    expect(said.filter((sql) => sql === 'STOP REPLICA IO_THREAD')).toHaveLength(1);
  });
});

describe('the holes that the agent closes while mysqld runs', () => {
  /** Sixteen XA PREPAREs, 18 to 33, were rolled back by a restart and will be sent again. */
  const AT_ATTACH = `${A}:1-17:34`;

  async function holesSeen(attached: boolean): Promise<string | undefined> {
    const admin = {
      probe: async () => probe({ gtidExecuted: `${AT_ATTACH}:51` }),
      reset: () => {},
      onStopsListening: (_: () => void) => () => {},
    };
    const watch = new MysqldWatch({
      admin: admin as MysqldAdmin,
      clock: new HandClock(),
      log: silentLogger,
      changed: () => {},
    });
    watch.begin(1, 0);
    if (attached) watch.holesJudged(AT_ATTACH);
    return (await watch.probeNow())?.batchHoles;
  }

  test('are those that opened after it was attached', async () => {
    expect(await holesSeen(true)).toBe(`${A}:35-50`);
    expect(await holesSeen(false)).toBeUndefined();
  });

  test('without only-new-holes-are-batches they include XA PREPAREs that would then never be applied', async () => {
    without('only-new-holes-are-batches');
    expect(await holesSeen(true)).toBe(`${A}:18-33:35-50`);
  });
});

describe('readers that wait for GTIDs', () => {
  test('pause batches for a second, and for longer if they keep coming back', () => {
    const readers = new WaitingReaders();
    readers.counted(0, 0);
    readers.counted(1, 200);
    expect([readers.wait(1_100), readers.wait(1_200)]).toEqual([true, false]);
    readers.counted(1, 1_400);
    readers.counted(2, 1_600);
    expect([readers.wait(3_500), readers.wait(3_600)]).toEqual([true, false]);
    readers.counted(2, 60_000);
    readers.counted(3, 60_200);
    expect([readers.wait(61_100), readers.wait(61_200)]).toEqual([true, false]);
  });

  test('do not pause them for waits that may be long over', () => {
    const readers = new WaitingReaders();
    readers.counted(0, 0);
    readers.counted(7, 5_000);
    expect(readers.wait(5_000)).toBe(false);
  });
});
