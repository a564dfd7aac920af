import { expect, test, vi } from 'vitest';
import { decide } from '../../agent/decide.ts';
import { becomeReplica, openForReads, recover } from '../../agent/recovery/recovery.ts';
import { promote } from '../../agent/roles/promotion.ts';
import type { AgentContext } from '../../agent/shared/context.ts';
import type { AppendItem } from '../../binlogsvr/core/state/values.ts';
import type { StartOptions } from '../../mysqld/mysqld-server.ts';
import { agentOf } from './scripted-agent.ts';
import { logged, T } from './scripted-mysqld.ts';
import { mastered, without } from './steps.ts';

// These scripts run a node with `[replication] log_replica_updates = true`.

const X = "X'78',X'',1";
const BEGIN: AppendItem = { kind: 'file', name: 'binlog.000001', formatDescription: new Uint8Array(1), tellsXa: true };
const [LOGGED_UUID = '', SECOND_NUMBER = ''] = T(2).gtid.split(':');

/**
 * The log holds T1 and T2, where T2 is the XA PREPARE of X. Node 2 wrote both as an earlier master, but its disk was
 * restored to a time when it had only T1. Its mysqld has been started and serves reads.
 */
async function loggingReplica() {
  const world = await mastered();
  const items = [BEGIN, logged(T(1)), { ...logged(T(2)), xa: { kind: 'prepare', xid: X } } as AppendItem];
  const value = { kind: 'append', epoch: world.at(1).state.epoch, follows: 0, items } as const;
  expect((await world.done(world.at(1).propose(value, 'data', 1000))).accepted).toBe(true);
  await world.until('2 knows', () => world.allApplied(world.at(1).state.appliedIndex));
  const agent = agentOf(world, 2);
  const { mysqld } = agent;
  const context: AgentContext = { ...agent.context, options: { ...agent.context.options, logReplicaUpdates: true } };
  const configure = mysqld.configure.bind(mysqld);
  mysqld.configure = (options?: StartOptions) => {
    mysqld.uuid = options?.serverUuid ?? mysqld.uuid;
    return configure(options);
  };
  const next = async (campaignedIn = -1) => {
    await world.done(context.watch.probeNow());
    await world.done(context.views.refresh());
    return decide(agent.observe({ logReplicaUpdates: true, campaignedIn }));
  };
  mysqld.uuid = LOGGED_UUID;
  mysqld.commit(T(1));
  await world.done(recover(context, 'mysqld does not run', false));
  await world.done(becomeReplica(context, 'it has started'));
  expect((await next()).do).toBe('openForReads');
  await world.done(openForReads(context));
  expect((await next()).do).toBe('wait');
  return { world, context, mysqld, next };
}

/*
 * 1e: a failover happens between XA PREPARE and XA COMMIT. Returns what mysqld did from the end of the old master on.
 *
 *      node 1 (master)             node 2 (logging replica)                               log
 *      T1, T2 = XA PREPARE X       executes and logs both                                 T1 T2, X prepared
 *      Release{1}                  campaigns, is elected, rotates, stops syncing, opens
 *      client: XA COMMIT X ──────► logged
 */
async function failover(): Promise<readonly string[]> {
  const { world, context, mysqld, next } = await loggingReplica();
  mysqld.prepare(X, T(2));
  mysqld.journal.length = 0;
  const { work } = mysqld.admin;
  vi.spyOn(mysqld.admin, 'work').mockImplementation((statements, timeoutMs) => {
    if (statements.includes('FLUSH LOCAL BINARY LOGS')) mysqld.journal.push('rotates');
    return work(statements, timeoutMs);
  });
  vi.spyOn(mysqld.binlog, 'markUnsynced').mockImplementation(async () => void mysqld.journal.push('is marked'));
  await world.done(world.lease(1).fence(1, true, 1000));
  await world.until('2 knows', () => !world.at(2).state.open);
  expect((await next()).do).toBe('campaign');
  await world.done(world.lease(2).campaign(mysqld.gtidExecuted, 1, 3000));
  expect((await next(1)).do).toBe('promote');
  await world.done(promote(context, 2, mysqld.gtidExecuted, new AbortController().signal));
  mysqld.commitXa(X);
  return mysqld.journal;
}

test('1e: a logging replica becomes master without a restart, and logs the XA COMMIT', async () => {
  expect(await failover()).toEqual(['rotates', 'is marked', `logs XA COMMIT ${X}`]);
});

test('1e: without logging-replica-rotates-before-marker the file with replicated transactions is closed unsynced', async () => {
  without('logging-replica-rotates-before-marker');
  expect(await failover()).toEqual(['is marked', `logs XA COMMIT ${X}`]);
});

/*
 * 1f: a client's REPAIR TABLE gets past super_read_only and commits, under the next number of mysqld's server_uuid.
 *
 *      node 2 (logging replica)                                                           log
 *      has T1, serves reads                                                               T1 T2
 *      client: REPAIR TABLE ─► a GTID that the log lacks: re-cloned
 *                           ─► with the old server_uuid, the GTID of T2: the applier skips T2
 */
async function clientWrites() {
  const { world, context, mysqld, next } = await loggingReplica();
  mysqld.committed.add(`${mysqld.uuid}:${mysqld.uuid === LOGGED_UUID ? SECOND_NUMBER : 1}`);
  const skipsT2 = mysqld.committed.has(T(2).gtid);
  if ((await next()).do !== 'becomeReplica') return { skipsT2, reclonesFor: 'none' };
  const reclonesFor = becomeReplica(context, 'it has executed something else').catch(
    (error) => error.recloneCause.kind,
  );
  return { skipsT2, reclonesFor: await world.done(reclonesFor) };
}

test("1f: a logging replica on which a client's statement has committed is re-cloned", async () => {
  expect(await clientWrites()).toEqual({ skipsT2: false, reclonesFor: 'errant' });
});

test('1f: without logging-replica-has-new-uuid it skips a transaction of the log', async () => {
  without('logging-replica-has-new-uuid');
  expect(await clientWrites()).toEqual({ skipsT2: true, reclonesFor: 'none' });
});
