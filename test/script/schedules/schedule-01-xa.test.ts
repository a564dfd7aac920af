import { expect, test } from 'vitest';
import { decide } from '../../../agent/decide.ts';
import { attachStatements } from '../../../agent/mysqld/replica-channel.ts';
import { XA_DOUBT_MS } from '../../../agent/mysqld/xa.ts';
import { becomeReplica, recover } from '../../../agent/recovery/recovery.ts';
import { promote } from '../../../agent/roles/promotion.ts';
import type { AppendItem } from '../../../binlogsvr/core/state/values.ts';
import type { World } from '../../unit/binlogsvr/log-world.ts';
import { agentOf, type ScriptedAgent } from '../scripted-agent.ts';
import { logged, T } from '../scripted-mysqld.ts';
import { mastered, without } from '../steps.ts';

const X = "X'78',X'',1";
const BEGIN: AppendItem = { kind: 'file', name: 'binlog.000001', formatDescription: new Uint8Array(1), tellsXa: true };

/** The log holds T1 and T2, where T2 is the XA PREPARE of X. Node 2 is a replica and has executed both. */
async function prepared(): Promise<Readonly<{ world: World; agent: ScriptedAgent }>> {
  const world = await mastered();
  const { epoch } = world.at(1).state;
  const items = [BEGIN, logged(T(1)), { ...logged(T(2)), xa: { kind: 'prepare', xid: X } } as AppendItem];
  const value = { kind: 'append', epoch, follows: 0, items } as const;
  expect((await world.done(world.at(1).propose(value, 'data', 1000))).accepted).toBe(true);
  await world.until('2 knows', () => world.allApplied(world.at(1).state.appliedIndex));
  const agent = agentOf(world, 2);
  const { context, mysqld } = agent;
  mysqld.commit(T(1));
  mysqld.prepare(X, T(2));
  mysqld.child = { pid: 9, startedAt: 0 };
  context.watch.begin(9, 0);
  context.become('recovering', 'begins');
  context.become('replica', 'runs');
  await look(world, agent);
  return { world, agent };
}

async function look(world: World, { context }: ScriptedAgent): Promise<void> {
  await world.done(context.watch.probeNow());
  await world.done(context.views.refresh());
}

/**
 * Runs the agent of node 2 until it is master or cannot go on, and returns its actions. Meanwhile its MySQL executes
 * what the log sends.
 */
async function takesOver(world: World, agent: ScriptedAgent): Promise<readonly string[]> {
  const { context, mysqld, observe } = agent;
  const did: string[] = [];
  let campaignedIn = -1;
  while (did.length < 8 && did.at(-1) !== 'promote') {
    const action = decide(observe({ campaignedIn }));
    did.push(action.do === 'recover' && action.logsReplicated ? 'recover, to log what it replicates' : action.do);
    if (action.do === 'recover') {
      await world.done(recover(context, action.reason, action.suspects, action.logsReplicated));
    } else if (action.do === 'becomeReplica') {
      await world.done(becomeReplica(context, action.reason));
      if (!mysqld.committed.has(T(2).gtid)) mysqld.prepare(X, T(2)); // The log sends T2 again.
    } else if (action.do === 'campaign') {
      campaignedIn = action.epoch;
      await world.done(world.lease(2).campaign(action.gtidExecuted, action.epoch, 3000));
    } else if (action.do === 'promote') {
      const { signal } = new AbortController();
      const promoted = promote(context, action.epoch, action.gtidSet, signal);
      const end = await world.done(
        promoted.then(
          () => 'open for writes',
          (e: Error) => e.name,
        ),
      );
      did.push(end);
      if (end === 'open for writes') mysqld.commitXa(X);
      return [...did, ...mysqld.journal.filter((line) => line.includes('XA') || line.includes('WORD'))];
    } else return [...did, 'reason' in action ? action.reason : ''];
    await look(world, agent);
  }
  return did;
}

/*
 * 1a: a failover happens between XA PREPARE and XA COMMIT.
 *
 *      node 1 (master)             node 2 (replica: does not log what it replicates)      log
 *      T1, T2 = XA PREPARE X       executes both                                          T1 T2, X prepared
 *      Release{1}
 *                                  restarts, logging: X and T2 are forgotten, come again
 *                                  campaigns, is elected, opens
 *      client: XA COMMIT X ──────► logged: appended, acknowledged
 */
async function failover(): Promise<readonly string[]> {
  const { world, agent } = await prepared();
  await world.done(world.lease(1).fence(1, true, 1000));
  await world.until('2 knows', () => !world.at(2).state.open);
  await look(world, agent);
  return takesOver(world, agent);
}

test('1a: a candidate restarts once, and an XA COMMIT after the failover is logged', async () => {
  expect(await failover()).toEqual([
    'recover, to log what it replicates',
    'becomeReplica',
    'campaign',
    'promote',
    'open for writes',
    `logs XA COMMIT ${X}`,
  ]);
});

test('1a: were it elected as it runs, it would give the epoch back', async () => {
  without('campaign-logs-xa');
  expect(await failover()).toEqual(['campaign', 'promote', 'GivenUp']);
});

test('1a: without campaign-logs-xa and promote-logs-xa an acknowledged XA COMMIT is in no log', async () => {
  without('campaign-logs-xa', 'promote-logs-xa');
  expect(await failover()).toEqual([
    'campaign',
    'promote',
    'open for writes',
    `commits ${X} WITHOUT A WORD TO THE LOG`,
  ]);
});

/*
 * 1b: a client commits the prepared transaction through a replica's read-only port. No GTID records that.
 *
 *      node 1 (master)             node 2 (replica)                                       log
 *      T1, T2 = XA PREPARE X       executes both                                          T1 T2, X prepared
 *                                  client: XA COMMIT X ─► OK: rows nobody else has
 *                                  XA RECOVER differs from the log: out of service, re-cloned
 */
async function resolvedOnReplica() {
  const { world, agent } = await prepared();
  agent.mysqld.commitXa(X);
  await look(world, agent);
  const atOnce = decide(agent.observe({})).do;
  await world.run(XA_DOUBT_MS + 100);
  await look(world, agent);
  const later = decide(agent.observe({}));
  return { atOnce, later: later.do, reclonesFor: later.do === 'fail' ? later.cause.kind : '' };
}

test('1b: a replica on which an XA transaction was resolved gets new data, once that has been seen for a while', async () => {
  expect(await resolvedOnReplica()).toEqual({ atOnce: 'openForReads', later: 'fail', reclonesFor: 'xaDiffers' });
});

test('1b: without xa-prepared-as-logged it goes on serving rows nobody else has', async () => {
  without('xa-prepared-as-logged');
  expect(await resolvedOnReplica()).toEqual({ atOnce: 'openForReads', later: 'openForReads', reclonesFor: '' });
});

/*
 * 1c: a replica that logs what it replicates loses power. Its synced binlog says that it has executed T1, so the change
 * itself must reach the disk no later than the binlog does.
 */
async function flushOfLogging(): Promise<string> {
  const { agent } = await prepared();
  const { security } = agent.context.options;
  const found = attachStatements({ host: '127.0.0.1', port: 6000 }, security, true).find((each) =>
    each.includes('flush_log_at_trx_commit'),
  );
  return found?.slice(-1) ?? '';
}

test('1c: a replica that logs what it replicates flushes each commit', async () => {
  expect(await flushOfLogging()).toBe('1');
});

test('1c: without logged-is-flushed its binlog holds what its tables may lose', async () => {
  without('logged-is-flushed');
  expect(await flushOfLogging()).toBe('2');
});

/*
 * 1d: a replica that does not log what it replicates forgets the GTIDs of XA PREPAREs when it is killed. Transactions
 * that were resolved by then are in its tables. The others are rolled back.
 *
 *      node 2 (replica)                                                                   log
 *      executes T1, T2 = XA PREPARE X, T3, and T4 = XA COMMIT X or not                    T1 T2 T3 T4
 *      killed, starts: T1, T3 and T4, or T1 and T3, executed
 *      resolved: T2 must count as executed, or the log would resend rows that are already there
 *      not resolved: the log must resend T2, or its rows would be missing and T4 would have nothing to commit
 */
async function killedReplica(resolved: boolean) {
  const { world, agent } = await prepared();
  const { epoch } = world.at(1).state;
  const items = [logged(T(3)), { ...logged(T(4)), xa: { kind: 'commit', xid: X } } as AppendItem];
  const value = { kind: 'append', epoch, follows: 1, items } as const;
  expect((await world.done(world.at(1).propose(value, 'data', 1000))).accepted).toBe(true);
  await world.until('2 knows', () => world.allApplied(world.at(1).state.appliedIndex));
  const { context, mysqld } = agent;
  mysqld.commit(T(3));
  if (resolved) mysqld.resolve(X, T(4));
  await world.done(recover(context, 'mysqld ended', false));
  await world.done(context.views.refresh());
  await world.done(becomeReplica(context, "comparing mysqld's transactions with the log"));
  const sent = [T(1), T(2), T(3), T(4)].filter(({ gtid }) => !mysqld.committed.has(gtid)).map(({ gtid }) => gtid);
  return { filledIn: mysqld.journal.filter((line) => line.startsWith('counts')), sent };
}

test('1d: what a killed replica forgot and had resolved counts as executed, before the log sends it anything', async () => {
  expect(await killedReplica(true)).toEqual({ filledIn: [`counts ${T(2).gtid} as executed`], sent: [] });
});

test('1d: what it had not resolved was rolled back, and comes again', async () => {
  expect(await killedReplica(false)).toEqual({ filledIn: [], sent: [T(2).gtid, T(4).gtid] });
});

test('1d: without holes-are-closed-before-attach the log sends an XA PREPARE whose rows are there', async () => {
  without('holes-are-closed-before-attach');
  expect(await killedReplica(true)).toEqual({ filledIn: [], sent: [T(2).gtid] });
});

test('1d: without only-resolved-xa-is-filled-in the rows of one that was rolled back never come', async () => {
  without('only-resolved-xa-is-filled-in');
  expect(await killedReplica(false)).toEqual({ filledIn: [`counts ${T(2).gtid} as executed`], sent: [T(4).gtid] });
});
