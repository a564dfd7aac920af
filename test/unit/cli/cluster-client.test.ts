/** The commands' refusals, retries and time limits, without a cluster. */
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { NO_CLUSTER_SETTINGS } from '../../../base/cluster-settings.ts';
import { PhxError } from '../../../base/errors.ts';
import { FAILOVER_MS_MAX, isMaster, viewsIn } from '../../../cli/cluster-client.ts';
import { unsetSettings } from '../../../cli/commands/cluster/config-set.ts';
import { dropTables } from '../../../cli/commands/cluster/disk.ts';
import { setPause } from '../../../cli/commands/node/pause.ts';
import { finalizeUpgrade } from '../../../cli/commands/node/upgrade.ts';
import { showStatus } from '../../../cli/commands/observe/status.ts';
import { LogReaders } from '../../../cli/commands/security/log-readers.ts';
import { openMasterSession } from '../../../cli/commands/security/master-session.ts';
import { StandbyClient } from '../../../cli/commands/standby/standby-client.ts';
import type { Reply } from '../../../observe/status/reply.ts';
import type { MemberOutcome } from '../../../proto/binlogsvr-types.ts';
import { fromServiceError } from '../../../proto/rpc-errors.ts';
import { fakeCluster } from '../../support/fakes/fake-cluster.ts';
import { DOWN, MASTER, master, up } from '../../support/fakes/status-replies.ts';

const WHERE = { dir: './.phxsql' };
const HEALTHY = [master(), up(2), up(3)];
const ELECTING = [DOWN, up(2, { open: false }), up(3, { open: false })];
const NEXT = { epoch: 5, master: 2 };
const FAILED_OVER = [DOWN, up(2, { ...NEXT, leaseRemainingMs: 2000 }, { ...MASTER, epoch: 5 }), up(3, NEXT)];
const NO_MAJORITY = [DOWN, DOWN, up(3, { quorum: false })];

const outcome = (code: string, reason = ''): Promise<MemberOutcome> =>
  Promise.resolve({ accepted: code === '', code, reason } as MemberOutcome);
const unanswered = (): Promise<never> => Promise.reject(new PhxError('TIMEOUT', 'no answer in time'));

let printed = '';
beforeEach(() => {
  printed = '';
  const write = (text: string, written: () => void): boolean => {
    printed += text;
    written();
    return true;
  };
  vi.spyOn(process.stdout, 'write').mockImplementation(write as typeof process.stdout.write);
});
afterEach(() => void vi.restoreAllMocks());

describe('who is master', () => {
  it.each<[string, Reply, number | null]>([
    ['holds the lease and serves', master(), 1],
    ['has lost its lease', master({ leaseRemainingMs: 0 }), null],
    ['has no majority', master({ quorum: false }), null],
    ['has a closed epoch', master({ open: false }), null],
    ['has a silent agent', master({ agentAlive: false }), null],
    ['has not opened yet', master({}, { servingWrites: false }), null],
    ['still reports an earlier epoch', master({}, { epoch: 3 }), null],
  ])('is the same for every command if the elected node %s', async (_, reply, id) => {
    const cluster = fakeCluster(() => [reply, up(2), up(3)]);
    const { status, replies } = await cluster.poll();
    expect([status.master, viewsIn(replies).find(isMaster)?.node ?? null]).toEqual([id, id]);
    expect(await showStatus(cluster, { ...WHERE, json: true })).toBe(id === null ? 1 : 0);
    // The master's directory is not on this machine, so a session that finds it goes no further.
    await expect(openMasterSession(cluster, 'test')).rejects.toThrow(id === null ? 'has no master' : 'is node 1, on');
  });

  it("is awaited during a standby's failover", async () => {
    const standby = await StandbyClient.open(
      fakeCluster((ms) => (ms < 20_000 ? ELECTING : FAILED_OVER).map(withoutGtids)),
    );
    expect((await standby.poll()).view.node).toBe(2);
  });

  const withoutGtids = (reply: Reply): Reply =>
    'error' in reply ? reply : { status: { ...reply.status, view: { ...reply.status.view, gtidSet: '' } } };
});

describe('upgrade finalize', () => {
  it('waits during a failover, and asks the next master', async () => {
    const cluster = fakeCluster(
      (ms) => (ms < 20_000 ? ELECTING : FAILED_OVER),
      (node) => ({ finalizeUpgrade: () => outcome('', `node ${node}`) }),
    );
    expect(await finalizeUpgrade(cluster, WHERE)).toBe(0);
    expect(printed).toBe('The upgrade is finalized: node 2\n');
  });

  it('asks again if the master fails during the call', async () => {
    const cluster = fakeCluster(
      (ms) => (ms === 0 ? HEALTHY : FAILED_OVER),
      (node) => ({ finalizeUpgrade: node === 1 ? unanswered : () => outcome('') }),
    );
    expect(await finalizeUpgrade(cluster, WHERE)).toBe(0);
  });

  it.each([
    ['refuses', FAILED_OVER],
    ['is not elected', NO_MAJORITY],
  ])('leaves the outcome of an unanswered call open if the next master %s', async (_, replies) => {
    const cluster = fakeCluster(
      (ms) => (ms === 0 ? HEALTHY : replies),
      (node) => ({ finalizeUpgrade: node === 1 ? unanswered : () => outcome('MEMBER_REFUSED', 'node 1 is away') }),
    );
    await expect(finalizeUpgrade(cluster, WHERE)).rejects.toThrow(/^It is not known whether/);
  });

  it.each([
    ['at once without a majority', NO_MAJORITY, 0],
    ['when no master is elected in time', ELECTING, FAILOVER_MS_MAX],
  ])('gives up %s', async (_, replies, ms) => {
    const cluster = fakeCluster(() => replies);
    await expect(finalizeUpgrade(cluster, WHERE)).rejects.toMatchObject({ code: 'NO_MASTER' });
    expect(cluster.clock.now()).toBe(ms);
  });

  it('exits with 0 if nothing is left to do', async () => {
    const cluster = fakeCluster(
      () => HEALTHY,
      () => ({ finalizeUpgrade: () => outcome('MEMBER_REFUSED', 'finalized already: MySQL 9.7') }),
    );
    expect(await finalizeUpgrade(cluster, WHERE)).toBe(0);
    expect(printed).toBe('Nothing is left to do, because the upgrade is finalized already: MySQL 9.7\n');
    printed = '';
    expect(await finalizeUpgrade(cluster, { ...WHERE, json: true })).toBe(0);
    expect(JSON.parse(printed)).toMatchObject({ finalized: true });
  });

  it('exits with 1 at once if the master refuses', async () => {
    const cluster = fakeCluster(
      () => HEALTHY,
      () => ({ finalizeUpgrade: () => outcome('MEMBER_REFUSED', 'node 3 is old') }),
    );
    expect([await finalizeUpgrade(cluster, { ...WHERE, json: true }), cluster.clock.now()]).toEqual([1, 0]);
    expect(JSON.parse(printed)).toEqual({ finalized: false, reason: 'node 3 is old' });
  });
});

describe('disk drop', () => {
  const flags = { ...WHERE, yes: true } as const;

  it('never repeats a call that got no answer', async () => {
    const call = vi.fn(unanswered);
    const cluster = fakeCluster(
      () => HEALTHY,
      () => ({ dropTables: call }),
    );
    await expect(dropTables(cluster, ['a.b'], flags, 'truncate')).rejects.toThrow(
      'not known which tables were truncated',
    );
    expect(call).toHaveBeenCalledTimes(1);
  });

  it('does not wait for a master', async () => {
    const cluster = fakeCluster(() => ELECTING);
    await expect(dropTables(cluster, ['a.b'], flags, 'drop')).rejects.toMatchObject({ code: 'NO_MASTER' });
    expect(cluster.clock.now()).toBe(0);
  });
});

describe('pause', () => {
  const flags = { ...WHERE, timeout: 30 };

  it('lets the voters take turns, and says that an unanswered call may have been stored', async () => {
    const asked: number[] = [];
    const cluster = fakeCluster(
      () => ELECTING,
      (node) => ({ setPause: () => unanswered().finally(() => asked.push(node)) }),
    );
    await expect(setPause(cluster, flags, true)).rejects.toThrow('The outcome is not known. no answer in time.');
    expect([asked.slice(0, 4), cluster.clock.now()]).toEqual([[2, 3, 2, 3], 30_000]);
  });

  it('says that nothing was changed if no node could be asked', async () => {
    await expect(
      setPause(
        fakeCluster(() => NO_MAJORITY),
        flags,
        true,
      ),
    ).rejects.toThrow(/^Nothing was changed\. /);
  });

  it('names a node that does not know the call', async () => {
    const unknown = fromServiceError({ code: 12, details: 'The server does not implement the method' }, 'setPause');
    const cluster = fakeCluster(
      () => HEALTHY,
      () => ({ setPause: () => Promise.reject(unknown) }),
    );
    await expect(setPause(cluster, flags, true)).rejects.toThrow('Nothing was changed: upgrade node 1 first.');
  });

  it('stores nothing to resume a cluster that is not paused', async () => {
    const cluster = fakeCluster(
      () => HEALTHY,
      () => ({ barrier: async () => ({}) as never }),
    );
    expect([await setPause(cluster, flags, false), printed]).toEqual([0, 'Automatic failover is on.\n']);
  });
});

describe('config unset', () => {
  const flags = { ...WHERE, timeout: 30 };
  const settings = { ...NO_CLUSTER_SETTINGS, version: 1, values: [{ name: 'log.keep_hours', value: '5' }] };
  const withSettings = (replies: readonly Reply[]) => (): readonly Reply[] =>
    replies.map((reply) => ('error' in reply ? reply : { status: { ...reply.status, settings } }));

  it('gives up after 5 s without a majority', async () => {
    const cluster = fakeCluster(withSettings(NO_MAJORITY));
    await expect(unsetSettings(cluster, ['log.keep_hours'], flags)).rejects.toThrow('Nothing was changed: a majority');
    expect(cluster.clock.now()).toBe(5000);
  });

  it.each([
    ['a refusal', () => outcome('TOO_LARGE', 'why'), 'Nothing was changed: why', 0],
    ['a node that stays busy', () => outcome('BUSY', 'why'), 'Nothing was changed: why.', 30_000],
    ['no answer', unanswered, 'The change may or may not be stored: no answer in time.', 30_000],
  ])('reports %s', async (_, changeSettings, message, ms) => {
    const cluster = fakeCluster(withSettings(HEALTHY), () => ({ changeSettings }));
    await expect(unsetSettings(cluster, ['log.keep_hours'], flags)).rejects.toMatchObject({ message });
    expect(cluster.clock.now()).toBe(ms);
  });
});

describe('a hold of the log', () => {
  it('is stored by the next master', async () => {
    const holdLog = vi.fn(() => outcome(''));
    const cluster = fakeCluster(
      (ms) => (ms < 10_000 ? ELECTING : FAILED_OVER),
      (node) => (node === 2 ? { holdLog } : {}),
    );
    await new LogReaders(cluster).hold('cdc:a');
    expect(holdLog).toHaveBeenCalledTimes(1);
  });

  it('is given up after 15 s', async () => {
    const cluster = fakeCluster(() => ELECTING);
    await expect(new LogReaders(cluster).release('cdc:a')).rejects.toThrow(/^release the hold cdc:a: ./);
    expect(cluster.clock.now()).toBe(15_000);
  });
});
