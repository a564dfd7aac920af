/** Interrupts commands at each poll and at each call, and then repeats them. */
import { existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { delay } from '../../../base/async.ts';
import { afterChange, type ClusterSettings, NO_CLUSTER_SETTINGS } from '../../../base/cluster-settings.ts';
import { PhxError } from '../../../base/errors.ts';
import type { ClusterClient, NodeClient } from '../../../cli/cluster-client.ts';
import { unsetSettings } from '../../../cli/commands/cluster/config-set.ts';
import { dropTables } from '../../../cli/commands/cluster/disk.ts';
import { forceQuorum } from '../../../cli/commands/member/force-quorum.ts';
import * as member from '../../../cli/commands/member/member.ts';
import { dropNode, lockMembers } from '../../../cli/commands/member/one-machine.ts';
import { skipTransaction } from '../../../cli/commands/member/skip-transaction.ts';
import { setLogLevel } from '../../../cli/commands/node/log-level.ts';
import { stopNode } from '../../../cli/commands/node/node-stop.ts';
import { setPause } from '../../../cli/commands/node/pause.ts';
import { repair } from '../../../cli/commands/node/repair.ts';
import { switchover } from '../../../cli/commands/node/switchover.ts';
import { finalizeUpgrade } from '../../../cli/commands/node/upgrade.ts';
import { Interrupted } from '../../../cli/interruption.ts';
import { existingCluster, planCluster, writeCluster, writeSecrets } from '../../../cli/local/cluster-dir.ts';
import { LostHistograms } from '../../../cli/lost-histograms.ts';
import { DirLock } from '../../../node/process/dir-lock.ts';
import { identify } from '../../../observe/pids/processes.ts';
import { RENEW_MS } from '../../../observe/status/operation-turn.ts';
import type { Reply } from '../../../observe/status/reply.ts';
import type { MemberChange, MemberStatus, Pause } from '../../../proto/binlogsvr-types.ts';
import { fakeCluster } from '../../support/fakes/fake-cluster.ts';
import { MASTER, up } from '../../support/fakes/status-replies.ts';
import { freeOffset } from '../../support/free-offset.ts';

/** A command checks that the ports of a new node are free. */
const offset = await freeOffset(5);
const OTHER = { what: 'restart of node 3', by: 'ann@db3', since: 0 };
const BLOCKER = '3e11fa47-71ca-11e1-9e33-c80aa9429562:9';
const ACCEPTED = { accepted: true, code: '', reason: '', ask: 0 };
const memberOf = (node: number, kind: MemberStatus['kind'] = 'voter'): MemberStatus =>
  ({ ...planCluster(5, 0).nodes[node - 1], node, kind, storeId: `s${node}`, election: 'neutral' }) as MemberStatus;

/** A cluster that does at once what it is asked for, except that a switchover drains first. */
class World {
  readonly dir = mkdtempSync(join(tmpdir(), 'phxsql-interrupted-'));
  master = 1;
  epoch = 4;
  members = [1, 2, 3].map((node) => memberOf(node));
  pause: Pause | null = null;
  settings: ClusterSettings = { ...NO_CLUSTER_SETTINGS, version: 1, values: [{ name: 'log.keep_hours', value: '5' }] };
  isDraining = false;
  /** No node can apply BLOCKER, so there is no master. */
  isBlocked = false;
  /** These nodes do not answer. */
  lost: readonly number[] = [];
  hasMajority = true;
  /** An older master does not call a switchover off. */
  heedsCancellation = true;
  readonly clones = new Map<number, number>();
  /** The calls that have changed something. */
  readonly changes: string[] = [];
  changesAtInterruption = 0;
  openClients = 0;
  /** The last request about the turn, or 'end' while there has been none. */
  turn = 'end';
  /** At this kind of request, another operation has the turn. */
  takenAt = '';
  readonly #joined = new Set([1, 2, 3]);

  /** This process stands in for the manager of the directory. */
  static async create(): Promise<World> {
    const world = new World();
    const { dir } = world;
    const lock = await DirLock.take(dir, () => null);
    onTestFinished(() => lock.release().then(() => rmSync(dir, { recursive: true })));
    writeSecrets(dir, 'password');
    writeCluster(dir, planCluster(3, offset));
    for (const name of ['run', 'node-3']) mkdirSync(join(dir, name), { recursive: true });
    writeFileSync(join(dir, 'run', 'manager.json'), JSON.stringify(identify(process.pid)));
    return world;
  }

  /** Returns a client that is interrupted in its poll or call number `at`. */
  client(at = Infinity): ClusterClient {
    const abort = new AbortController();
    let steps = 0;
    const step = (change?: string): void => {
      if (change !== undefined) this.changes.push(change);
      steps += 1;
      if (steps !== at) return;
      this.changesAtInterruption = this.changes.length;
      abort.abort(new Interrupted());
    };
    const replies = (): readonly Reply[] => {
      step();
      return this.#replies();
    };
    const nodeDirs = new Map(planCluster(3, 0).nodes.map(({ id }) => [id, join(this.dir, `node-${id}`)]));
    const cluster = fakeCluster(replies, (node) => this.#calls(node, step, cluster), abort.signal, { nodeDirs });
    // With this clock the turn would be renewed without a pause, and the steps would differ from run to run.
    const { after } = cluster.clock;
    cluster.clock.after = (ms, work) => (ms === RENEW_MS ? () => {} : after(ms, work));
    return cluster;
  }

  #replies(): readonly Reply[] {
    const { nodes } = existingCluster(this.dir);
    for (const { id } of nodes.filter(({ id }) => !this.#joined.has(id))) {
      this.#joined.add(id);
      this.members.push(memberOf(id, 'learner'));
    }
    const { master, epoch, pause, settings } = this;
    return [...this.#joined].map((id) => {
      if (this.lost.includes(id)) return { error: 'connection refused' };
      const open = this.hasMajority && !this.isBlocked;
      const leads = id === master && open;
      const drain = leads && this.isDraining ? { id: 1, to: 2, overdue: false } : null;
      const reclone = { cloneId: this.clones.get(id) ?? 0, donor: 2, refusal: '', waitsFor: '', orderId: 0 };
      const agent = {
        ...(leads ? MASTER : {}),
        epoch,
        reclone,
        cloneBase: '',
        gtidExecuted: '',
        applierError: this.isBlocked ? { gtid: BLOCKER, errno: 1032, table: '', event: '', message: '' } : null,
        settings: { ...settings, pendingRestart: [], failures: [] },
      };
      const view = {
        master,
        epoch,
        open,
        quorum: this.hasMajority,
        pause,
        drain,
        leader: leads,
        leaseRemainingMs: leads ? 2000 : 0,
      };
      return up(id, view, agent as never, {
        members: [...this.members],
        configVersion: 1,
        settings,
        check: { json: '' } as never,
      });
    });
  }

  #calls(node: number, step: (change?: string) => void, { clock }: ClusterClient): Partial<NodeClient> {
    const changing =
      <A extends unknown[]>(name: string, apply: (...args: A) => unknown = () => {}) =>
      async (...args: A): Promise<never> => {
        step(name);
        apply(...args);
        return ACCEPTED as never;
      };
    this.openClients += 1;
    return {
      [Symbol.asyncDispose]: async () => {
        this.openClients -= 1;
      },
      setOperation: async (request) => {
        step();
        this.turn = request.step;
        return request.step === this.takenAt ? { result: 'taken', holder: OTHER } : { result: 'done', holder: null };
      },
      busySessions: async () => ({ sessions: [], drainMs: 0 }),
      barrier: async () => ({ pause: this.pause }) as never,
      setPause: changing('setPause', ({ on }) => (this.pause = on ? { by: 'a', since: 1, until: 0 } : null)),
      changeSettings: changing('changeSettings', (change) => (this.settings = afterChange(this.settings, change))),
      changeMember: changing('changeMember', (change) => this.#change(change)),
      repair: async () => {
        step('repair');
        this.clones.set(node, this.changes.length);
        return { id: this.changes.length, from: 2, automatic: false };
      },
      skipTransactions: changing('skipTransactions', () => (this.isBlocked = false)),
      forceQuorum: async () => {
        step('forceQuorum');
        this.hasMajority = true;
        return { refusal: '' };
      },
      finalizeUpgrade: changing('finalizeUpgrade'),
      dropTables: changing('dropTables'),
      logLevel: async () => step() ?? {},
      switchover: async (to, _timeoutMs, _drainMs, _force, signal) => {
        if (to === this.master) return { ...ACCEPTED, accepted: false, master: to, epoch: this.epoch };
        this.isDraining = true;
        step();
        await delay(clock, 100);
        const cancelled = new PhxError('CANCELLED', 'the call was cancelled');
        if (signal?.aborted && !this.heedsCancellation) throw cancelled;
        this.isDraining = false;
        if (signal?.aborted) throw cancelled;
        [this.master, this.epoch] = [to || 2, this.epoch + 1];
        step('switchover');
        if (signal?.aborted) throw cancelled;
        return { ...ACCEPTED, master: this.master, epoch: this.epoch };
      },
    };
  }

  #change(change: MemberChange): void {
    const set = (node: number, fields: Partial<MemberStatus>): void => {
      this.members = this.members.map((each) => (each.node === node ? { ...each, ...fields } : each));
    };
    if (change.change === 'add') set(change.node, { kind: change.kind });
    if (change.change === 'setElection') set(change.node, { election: change.election });
    if (change.change === 'setMaintenance') set(change.node, { maintenance: change.on });
    if (change.change === 'replace') set(change.by, { kind: 'voter' });
    if (change.change === 'remove' || change.change === 'replace')
      this.members = this.members.filter(({ node }) => node !== change.node);
  }

  get summary() {
    const { nodes, stopped } = existingCluster(this.dir);
    const { master, members, pause, settings, clones, isBlocked } = this;
    const hasData = existsSync(join(this.dir, 'node-3'));
    return { isBlocked, hasData, master, members, pause, settings, cloned: [...clones.keys()].sort(), nodes, stopped };
  }
}

let said = '';
beforeEach(() => {
  vi.spyOn(LostHistograms.prototype, 'learnFrom').mockResolvedValue();
  const write = (text: string, written?: () => void): boolean => {
    said += text;
    written?.();
    return true;
  };
  for (const stream of [process.stdout, process.stderr]) vi.spyOn(stream, 'write').mockImplementation(write as never);
});
afterEach(() => void vi.restoreAllMocks());

type Flags = Readonly<{ dir: string; timeout: number }>;
type Run = (cluster: ClusterClient, flags: Flags, world: World) => Promise<number>;

const COMMANDS: Readonly<Record<string, Run>> = {
  switchover: (cluster, flags) => switchover(cluster, 2, flags),
  'node stop --force': (cluster, flags) => stopNode(cluster, 1, { ...flags, force: true, timeout: 60 }),
  repair: (cluster, flags) => repair(cluster, [1, 3], { ...flags, from: 2 }),
  'member add': (cluster, flags) => member.memberAdd(cluster, undefined, flags),
  'learner add': (cluster, flags) => member.learnerAdd(cluster, undefined, flags),
  'member replace': (cluster, flags) => member.memberReplace(cluster, 3, flags),
  'member remove': (cluster, flags) => member.memberRemove(cluster, 3, flags),
  'member remove --delete-data': (cluster, flags) => member.memberRemove(cluster, 3, { ...flags, deleteData: true }),
  'skip-transaction': (cluster, flags) => skipTransaction(cluster, BLOCKER, { ...flags, discardItsChanges: true }),
  // Once there is a master, the command's last line sends the operator to `member remove`.
  'force-quorum': async (cluster, flags, world) => {
    if (!world.hasMajority) return await forceQuorum(cluster, [1], { ...flags, othersAreLostForEver: true });
    for (const { id } of existingCluster(world.dir).nodes.slice(1)) await member.memberRemove(cluster, id, flags);
    return 0;
  },
  'member set': (cluster, flags) => member.memberSet(cluster, 3, { ...flags, election: 'never' }),
  'maintenance on': (cluster, flags) => member.setMaintenance(cluster, 3, flags, true),
  'maintenance off': (cluster, flags) => member.setMaintenance(cluster, 3, flags, false),
  'learner remove': (cluster, flags) => member.learnerRemove(cluster, 3, flags),
  pause: (cluster, flags) => setPause(cluster, flags, true),
  resume: (cluster, flags) => setPause(cluster, flags, false),
  'config unset': (cluster, flags) => unsetSettings(cluster, ['log.keep_hours'], flags),
  'log level': (cluster, flags) => setLogLevel(cluster, 'debug', flags),
  'upgrade finalize': (cluster, flags) => finalizeUpgrade(cluster, flags),
  'disk drop': (cluster, flags) => dropTables(cluster, ['a.b'], { ...flags, yes: true }, 'drop'),
  'disk truncate': (cluster, flags) => dropTables(cluster, ['a.b'], { ...flags, yes: true }, 'truncate'),
};

/** The trouble that a command is there to end. */
const NEEDS: Readonly<Record<string, Partial<World>>> = {
  'skip-transaction': { isBlocked: true },
  'maintenance off': { members: [memberOf(1), memberOf(2), { ...memberOf(3), maintenance: true }] },
  'learner remove': { members: [memberOf(1), memberOf(2), memberOf(3, 'learner')] },
  'force-quorum': { lost: [2, 3], hasMajority: false },
};

/** Returns true if the command was cut short. */
async function isCutShort(run: Run, world: World, cluster: ClusterClient): Promise<boolean> {
  said = '';
  return await run(cluster, { dir: world.dir, timeout: 30 }, world).then(
    () => false,
    (error: unknown) => error instanceof Interrupted || Promise.reject(error),
  );
}

/** Each step writes and syncs a cluster's directory, which is slow while other tests keep the disk busy. */
vi.setConfig({ testTimeout: 300_000 });

it.each(Object.entries(COMMANDS))('%s can be interrupted at each step, and repeated', async (name, run) => {
  const create = async () => Object.assign(await World.create(), NEEDS[name]);
  const undisturbed = await create();
  await isCutShort(run, undisturbed, undisturbed.client());
  for (let at = 1; ; at += 1) {
    const world = await create();
    const cluster = world.client(at);
    const isLeft = await isCutShort(run, world, cluster);
    if (!cluster.signal.aborted) return expect(at).toBeGreaterThan(1);
    expect(world.changes.slice(world.changesAtInterruption), `changes after step ${at}`).toEqual([]);
    if (isLeft) expect(world.summary.stopped ?? [], `stopped at step ${at}`).toEqual([]);
    if (isLeft) expect(world.summary.hasData, `data at step ${at}`).toBe(true);
    expect(world.openClients, `open clients at step ${at}`).toBe(0);
    expect(world.turn, `the turn at step ${at}`).toBe('end');
    await (await lockMembers(world.dir)).release();
    if (isLeft) await isCutShort(run, world, world.client());
    expect(world.summary, `repeated after step ${at}`).toEqual(undisturbed.summary);
  }
});

describe('an interrupted switchover', () => {
  const run = COMMANDS['switchover'] as Run;

  async function lastLines(heedsCancellation: boolean): Promise<readonly string[]> {
    const lines = new Set<string>();
    for (let at = 1; ; at += 1) {
      const world = Object.assign(await World.create(), { heedsCancellation });
      if (!(await isCutShort(run, world, world.client(at)))) return [...lines];
      const last = (said.trimEnd().split('\n').at(-1) ?? '').replace(/, in .*/, '');
      lines.add(`${world.master}: ${last}`);
    }
  }

  it('says what has become of it', async () => {
    expect(await lastLines(true)).toEqual([
      '1: No switchover was begun.',
      '1: The switchover was not done, and node 1 is still the master: it was called off.',
      '2: Node 2 has taken over from node 1 as master',
    ]);
  });

  it('says that it goes on if the master does not call it off', async () => {
    expect((await lastLines(false)).join('\n')).toContain('the master has not called it off, so it goes on.');
  });
});

it('a command can still reach the cluster to release what it holds', async () => {
  const cluster = (await World.create()).client(1);
  await expect(cluster.status()).rejects.toThrow(Interrupted);
  expect((await cluster.uninterrupted().status()).master).toBe(1);
});

it('no call to a node begins after an interruption, and data is not deleted', async () => {
  const world = await World.create();
  const cluster = world.client(2);
  await using clients = await cluster.members(1000);
  await using client = cluster.node(clients.nodes[0] as never);
  await expect(clients.each((each) => each.status(1000))).rejects.toThrow(Interrupted);
  for (const each of [client, clients.get(1)])
    await expect(each?.finalizeUpgrade({}, 1000)).rejects.toThrow(Interrupted);
  await expect(dropNode(world.dir, 3, true, cluster)).rejects.toThrow(Interrupted);
  expect([world.changes, world.summary.hasData]).toEqual([[], true]);
});

it('member add adds another node once the first is finished', async () => {
  const world = await World.create();
  for (const at of [2, Infinity, Infinity]) await isCutShort(COMMANDS['member add'] as Run, world, world.client(at));
  expect(world.members.map(({ node, kind }) => `${node} ${kind}`).slice(3)).toEqual(['4 voter', '5 voter']);
});

describe('a command whose turn is taken', () => {
  const names = [
    'switchover',
    'node stop --force',
    'repair',
    'member add',
    'member replace',
    'member remove',
    'maintenance on',
  ];

  it.each(names)('%s names the other operation, and changes nothing', async (name) => {
    const world = Object.assign(await World.create(), { takenAt: 'take' });
    const before = world.summary;
    await isCutShort(COMMANDS[name] as Run, world, world.client()).catch((error: unknown) => (said += error));
    expect(said).toMatch(/Waiting up to .*under way: the restart of node 3, begun by ann@db3/s);
    expect([world.changes, world.summary]).toEqual([[], before]);
  });

  it.each(names)('%s begins no step after it has lost the turn', async (name) => {
    const world = Object.assign(await World.create(), { takenAt: 'renew' });
    await expect(isCutShort(COMMANDS[name] as Run, world, world.client())).rejects.toThrow('has lost its turn');
    expect([world.changes, world.summary.stopped ?? []]).toEqual([[], []]);
  });
});
