// Runs the production agent and sync on scripted mysqlds, with one chosen fault at a time.

import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { type NodeId, nodeId } from '../../../base/brands.ts';
import { type Rule, switchOff } from '../../../base/rules.ts';
import { DEFAULT_LEASE } from '../../../base/timing.ts';
import { batchHoles } from '../../../mysql/gtid/batch-gtids.ts';
import type { GtidSet } from '../../../mysql/gtid/gtid-set.ts';
import type { View } from '../../../proto/binlogsvr-types.ts';
import { count } from '../../support/tier.ts';
import { LogChecker } from '../checkers/log.ts';
import { Kernel } from '../machine/kernel.ts';
import { SimNetwork } from '../machine/network.ts';
import { Machine, SimProcess } from '../machine/process.ts';
import { SimBinlogsvrClient } from '../machine/rpc.ts';
import { SimNode } from '../node.ts';
import { Tally } from '../tally.ts';
import { SimAdmin } from './admin.ts';
import { MysqlSide } from './mysql-side.ts';

const NETWORK = { delayMs: [0.1, 0.5], lossChance: 0, duplicateChance: 0, lateChance: 0, lateMsMax: 0 } as const;
const DISK = { syncMs: [0.2, 1], slowChance: 0, slowMsMax: 0, failChance: 0 } as const;
const RPC = { delayMs: [0.1, 0.4], requestLost: 0, replyLost: 0 } as const;

type Full = Readonly<{ node: SimNode; side: MysqlSide }>;

/** A cluster of whole nodes. Its only faults are those that a test injects. */
class Cluster {
  readonly kernel: Kernel;
  readonly nodes: readonly Full[];
  readonly client: SimProcess;
  readonly acked = new Map<string, string>();
  #writes = 0;

  constructor(size: number, seed: number, syncMaster = false) {
    const kernel = new Kernel(seed, { trace: true });
    const tally = new Tally();
    const ids: readonly NodeId[] = Array.from({ length: size }, (_, i) => nodeId(i + 1));
    const network = new SimNetwork(kernel, NETWORK, tally);
    const context = {
      kernel,
      network,
      tally,
      log: new LogChecker(),
      nodes: ids,
      lease: DEFAULT_LEASE,
      leaseMoves: () => {},
      driftMax: 500,
      diskProfile: DISK,
    };
    this.kernel = kernel;
    this.client = new SimProcess(kernel, 'client', new Machine(kernel, 'client'));
    this.nodes = ids.map((id) => {
      const node = new SimNode(context, id);
      const random = kernel.fork();
      const side = new MysqlSide({
        kernel,
        node,
        nodes: ids,
        random,
        lease: DEFAULT_LEASE,
        rpc: () => RPC,
        tally,
        syncMaster: () => syncMaster,
      });
      return { node, side };
    });
    for (const { node } of this.nodes) node.power();
  }

  async until(what: string, holds: () => boolean, ms = 30_000): Promise<void> {
    const end = this.kernel.now + ms;
    while (!holds()) {
      if (this.kernel.now > end)
        throw new Error(`${what}: not within ${ms} ms\n${this.kernel.traceLines.slice(-60).join('\n')}`);
      await this.kernel.runUntil(this.kernel.now + 5);
    }
  }

  /** The node that reports that it serves writes. */
  get master(): Full | undefined {
    return this.nodes.find(({ node }) => node.server?.services.agentReport?.servingWrites === true);
  }

  async masterServes(): Promise<Full> {
    await this.until('a master serves writes', () => this.master !== undefined);
    return this.master as Full;
  }

  /** Writes a new key on the current master, and tries again with another key until a write is acknowledged. */
  async write(): Promise<void> {
    for (let acked = false; !acked;) {
      this.#writes += 1;
      const [key, value] = [`k${this.#writes}`, String(this.#writes)];
      const { side } = await this.masterServes();
      let ended = false;
      const session = side.mysqld.connect(this.client);
      const write = session.then((open) => open.write({ [key]: value }).finally(() => open.close()));
      write.then(
        () => {
          acked = true;
        },
        () => {
          ended = true;
        },
      );
      await this.until('a write ends', () => acked || ended);
      if (acked) this.acked.set(key, value);
      else await this.kernel.runUntil(this.kernel.now + 50);
    }
  }

  /** True if the node reports that its MySQL executed transactions that are not in the log, and serves nothing. */
  poisoned({ node, side }: Full): boolean {
    const report = node.server?.services.agentReport;
    const bad = report?.role === 'failed' && report.reason.includes('transactions that are not in the log');
    return bad && !report.servingReads && side.mysqld.listening?.offlineMode === true;
  }

  async allEqual(mayPoison: boolean): Promise<void> {
    await this.until('every MySQL holds what was acknowledged, and the same', () => {
      const sound = this.nodes.filter((full) => !(mayPoison && this.poisoned(full)));
      const sets = sound.map(({ side }) => side.mysqld.listening?.executed.toString());
      return sets.every((set) => set !== undefined && set === sets[0]);
    });
    const rows = new Set<string>();
    for (const { side } of this.nodes.filter((full) => !(mayPoison && this.poisoned(full)))) {
      rows.add(JSON.stringify([...side.mysqld.disk.engine.rows].sort()));
      for (const [key, value] of this.acked) expect(side.mysqld.disk.engine.rows.get(key)).toBe(value);
    }
    expect(rows.size).toBe(1);
  }
}

describe('production agent and sync over a scripted mysqld', () => {
  it('one node bootstraps its cluster, is elected and becomes writable, and the log acknowledges its writes', async () => {
    const cluster = new Cluster(1, 1);
    for (let n = 0; n < 10; n += 1) await cluster.write();
    const { node, side } = await cluster.masterServes();
    expect(node.server?.services.replicatedLog.state.gtidSet.toString()).toBe(
      side.mysqld.listening?.executed.toString(),
    );
    expect(side.mysqld.disk.engine.rows.get('mysql.user root@%')).toBe('N');
  });

  it('the same seed gives the same run', async () => {
    const run = async (seed: number): Promise<string> => {
      const cluster = new Cluster(3, seed);
      for (let n = 0; n < 3; n += 1) await cluster.write();
      return cluster.kernel.digest;
    };
    expect(await run(5)).toBe(await run(5));
    expect(await run(6)).not.toBe(await run(5));
  });

  /** `mayPoison` marks faults that let waiting commits through without the log (docs/SCHEDULES.md 9.6, 9.7). */
  const FAULTS: readonly (readonly [what: string, mayPoison: boolean, strike: (full: Full) => void])[] = [
    ['mysqld is killed', false, ({ side }) => side.mysqld.kill()],
    [
      'mysqld is killed while commits wait',
      false,
      ({ node, side }) => {
        node.processes.get('binlogsvr')?.kill();
        side.mysqld.kill();
      },
    ],
    ['somebody shuts mysqld down', true, ({ side }) => side.mysqld.terminate()],
    ['binlogsvr dies', false, ({ node }) => node.processes.get('binlogsvr')?.kill()],
    ['the agent dies', false, ({ node }) => node.processes.get('agent')?.kill()],
    ['mysqld hangs', false, ({ side }) => side.mysqld.freeze(12_000)],
    ['the whole node hangs', false, ({ node }) => node.freeze(6_000)],
    ['its disk stalls', false, ({ side }) => side.mysqld.stallDisk(8_000)],
    ['semi-sync is switched off', true, ({ side }) => side.mysqld.change('rpl_semi_sync_source_enabled', 'OFF')],
    [
      'the supervisor dies and mysqld is an orphan',
      false,
      ({ node, side }) => {
        side.mysqld.orphan();
        node.processes.get('agent')?.kill();
      },
    ],
    [
      'the power fails',
      false,
      ({ node, side }) => {
        node.cutPower(true);
        side.powerCut();
        node.power();
      },
    ],
  ];
  it.each(FAULTS)('three nodes lose nothing and go on when, on the master, %s', async (_, mayPoison, strike) => {
    for (let run = 0; run < 8; run += 1) {
      const seed = 1 + (run % 4);
      const cluster = new Cluster(3, seed, run >= 4);
      for (let n = 0; n < 8; n += 1) await cluster.write();
      const master = await cluster.masterServes();
      // One write is in flight when the fault strikes. Its stage depends on the seed.
      const under = cluster.client;
      master.side.mysqld
        .connect(under)
        .then((open) => open.write({ under: 'way' }))
        .catch(() => {});
      await cluster.kernel.runUntil(cluster.kernel.now + seed * 0.3);
      strike(master);
      await cluster.kernel.runUntil(cluster.kernel.now + 300);
      for (let n = 0; n < 5; n += 1) await cluster.write();
      await cluster.allEqual(mayPoison);
    }
  });

  it('a first master steps down at once if its epoch ends while its CREATE USER statements wait for acks', async () => {
    const cluster = new Cluster(3, 1);
    const opening = () => cluster.nodes.find(({ node }) => node.server?.services.agentReport?.role === 'promoting');
    await cluster.until(
      'somebody makes the accounts',
      () => (opening()?.side.mysqld.listening?.commits.semiSync.waiting ?? 0) > 0,
    );
    const { node } = opening() as Full;
    const begun = cluster.kernel.now;
    node.processes.get('binlogsvr')?.freeze(5_000);
    await cluster.until('it follows', () => node.server?.services.agentReport?.role === 'replica');
    // One statement alone would wait for 10 s.
    expect(cluster.kernel.now - begun).toBeLessThan(9_000);
    await cluster.allEqual(false);
  });

  it('the nodes stay equal when an old snapshot of a master with a waiting commit is restored (docs/SCHEDULES.md 10)', async () => {
    let cuts = 0;
    for (let seed = 1; seed <= 6; seed += 1) {
      const cluster = new Cluster(3, seed);
      for (let n = 0; n < 5; n += 1) await cluster.write();
      const { node, side } = await cluster.masterServes();
      node.processes.get('binlogsvr')?.kill();
      side.mysqld
        .connect(cluster.client)
        .then((open) => open.write({ waits: String(seed) }))
        .catch(() => {});
      await cluster.kernel.runUntil(cluster.kernel.now + 5);
      const snapshot = side.mysqld.disk.snapshot();
      node.cutPower(true);
      side.powerCut();
      for (let n = 0; n < 5; n += 1) await cluster.write();
      side.mysqld.disk.restore(snapshot);
      side.mysqld.onCut = () => {
        cuts += 1;
      };
      node.power();
      for (let n = 0; n < 5; n += 1) await cluster.write();
      await cluster.allEqual(false);
    }
    expect(cuts).toBeGreaterThan(0);
  });
});

describe('a master that syncs only the replicated log', () => {
  /** Cuts the power when the whole binlog is on disk, but only the flushed part of the redo log. */
  function loseRedo({ node, side }: Full, now: number): void {
    const { disk } = side.mysqld;
    node.cutPower(true);
    side.mysqld.kill();
    for (const file of disk.files.values()) file.sync();
    disk.engine.powerCut(disk.engine.unflushedAt(now));
    side.powerCut();
    node.power();
  }

  /** Returns the acknowledged keys that the master lacks once it is back and counts the whole log as executed. */
  async function missingAfterPowerCut(before: 'nothing' | 'switchover', syncMaster = false): Promise<string[]> {
    const cluster = new Cluster(3, 1, syncMaster);
    for (let n = 0; n < 8; n += 1) await cluster.write();
    const master = await cluster.masterServes();
    const { node, side } = master;
    if (before === 'switchover') {
      node.server?.process.deliver(() => void node.server?.services.switchover(0, 5_000).catch(() => {}));
      await cluster.until('the marker is gone', () => !side.mysqld.disk.unsynced);
    }
    loseRedo(master, cluster.kernel.now);
    await cluster.write();
    await cluster.until('it has caught up', () => {
      const inLog = cluster.master?.node.server?.services.replicatedLog.state.gtidSet;
      return inLog !== undefined && side.mysqld.listening?.executed.equals(inLog) === true;
    });
    return [...cluster.acked.keys()].filter((key) => !side.mysqld.disk.engine.rows.has(key));
  }

  it.each(['nothing', 'switchover'] as const)('has every row after %s and a power cut', async (before) => {
    expect(await missingAfterPowerCut(before)).toEqual([]);
  });

  it.each<[Rule, 'nothing' | 'switchover']>([
    ['unsynced-master-is-marked', 'nothing'],
    ['unsynced-binlog-is-discarded', 'nothing'],
    ['marker-outlasts-unsynced-writes', 'switchover'],
  ])('silently lacks rows without %s', async (rule, before) => {
    onTestFinished(switchOff(rule));
    expect(await missingAfterPowerCut(before)).not.toEqual([]);
  });

  it('needs no marker with sync_master', async () => {
    onTestFinished(switchOff('unsynced-binlog-is-discarded'));
    expect(await missingAfterPowerCut('nothing', true)).toEqual([]);
  });

  /**
   * A statement gets past super_read_only before the log has resent the lost transactions. Returns whether it took a
   * GTID that is already in the log.
   */
  async function reusesNumber(): Promise<boolean> {
    const cluster = new Cluster(3, 1);
    for (let n = 0; n < 8; n += 1) await cluster.write();
    const master = await cluster.masterServes();
    const inLog = master.side.mysqld.listening?.executed;
    let taken: GtidSet | undefined;
    master.side.mysqld.onUp = (mysqld) => {
      master.side.mysqld.onUp = null;
      const { binlog } = mysqld;
      void mysqld.write({ past: 'super_read_only' }, { through: true });
      void cluster.kernel.post(5, () => {
        taken = binlog.logged;
      });
    };
    loseRedo(master, cluster.kernel.now);
    await cluster.until('the statement is in the binlog', () => taken !== undefined);
    expect(taken?.count()).toBe(1);
    return inLog !== undefined && taken?.isSubsetOf(inLog) === true;
  }

  it('never reuses a GTID of the log for another statement', async () => {
    expect(await reusesNumber()).toBe(false);
  });

  it('reuses a GTID of the log without lost-numbers-are-not-reused', async () => {
    onTestFinished(switchOff('lost-numbers-are-not-reused'));
    expect(await reusesNumber()).toBe(true);
  });
});

describe('a replica that is sent batches', () => {
  /**
   * Commits a backlog while the node's binlogsvr is frozen, and waits until a batch leaves a hole in the node's GTID
   * set.
   */
  async function openHoles(cluster: Cluster, { node, side }: Full): Promise<void> {
    const master = await cluster.masterServes();
    node.server?.process.freeze(500);
    for (let n = 0; n < 80; n += 1) {
      void master.side.mysqld.connect(cluster.client).then((session) => session.write({ [`burst ${n}`]: 'row' }));
    }
    await cluster.until('a hole opens', () => !batchHoles(side.mysqld.disk.engine.gtidSet).isEmpty);
  }

  it('fills the holes in gtid_executed even as a former master whose agent was restarted', async () => {
    const cluster = new Cluster(3, 1);
    const former = await cluster.masterServes();
    const { node } = former;
    const incarnation = node.server?.services.agentReport?.incarnation;
    node.processes.get('agent')?.kill('SIGKILL');
    await cluster.until('the next agent goes on as master', () => {
      const report = node.server?.services.agentReport;
      return report?.incarnation !== incarnation && report?.servingWrites === true;
    });
    node.server?.process.deliver(() => void node.server?.services.switchover(0, 5_000).catch(() => {}));
    await cluster.until('it is a replica', () => node.server?.services.agentReport?.role === 'replica');
    await openHoles(cluster, former);
    await cluster.allEqual(false);
  });

  it('keeps its channel running when a new agent finds holes, because the applier may be in a long DDL', async () => {
    const cluster = new Cluster(3, 1);
    const master = await cluster.masterServes();
    const replica = cluster.nodes.find((each) => each !== master) as Full;
    await openHoles(cluster, replica);
    const stops = (): number => cluster.kernel.traceLines.filter((line) => line.endsWith('STOP REPLICA')).length;
    const before = stops();
    replica.node.processes.get('agent')?.kill('SIGKILL');
    await cluster.allEqual(false);
    expect([before > 0, stops()]).toEqual([true, before]);
  });
});

describe('a planned switchover under load', () => {
  /** Returns the simulated time from the master's last acknowledgement until the log names the successor. */
  async function msUntilTransfer(seed: number): Promise<number> {
    const cluster = new Cluster(3, seed);
    const { kernel } = cluster;
    const { node, side } = await cluster.masterServes();
    await cluster.write();
    let ackedAt = 0;
    const writing = side.mysqld.connect(cluster.client).then(async (session) => {
      for (let n = 0; ; n += 1) {
        await session.write({ load: String(n) });
        ackedAt = kernel.now;
      }
    });
    writing.catch(() => {});
    await kernel.runUntil(kernel.now + 1_000 + 17 * seed);
    const { services, process } = node.server!;
    const { epoch } = services.replicatedLog.state;
    process.deliver(() => void services.switchover(0, 5_000).catch(() => {}));
    await cluster.until('the next epoch', () => services.replicatedLog.state.epoch > epoch);
    return kernel.now - ackedAt;
  }

  it("finds a successor that agrees, and does not wait for that node's next regular report", async () => {
    const times = [];
    for (let seed = 1; seed <= 12; seed += 1) times.push(Math.round(await msUntilTransfer(seed)));
    expect(Math.max(...times)).toBeLessThan(60);
  });
});

describe('a steady cluster', () => {
  async function steady() {
    const cluster = new Cluster(3, 1);
    const pass = (ms: number) => cluster.kernel.runUntil(cluster.kernel.now + ms);
    await cluster.write();
    await pass(8_000);
    const master = await cluster.masterServes();
    return { cluster, pass, master, replica: cluster.nodes.find((each) => each !== master) as Full };
  }

  it.each([
    ['at rest', 400],
    ['under writes', 200],
  ])('%s has one probe and one sign of life from each agent every %i ms, and no report', async (load, beatMs) => {
    const { cluster, pass } = await steady();
    const run = async (ms: number): Promise<void> => {
      for (const end = cluster.kernel.now + ms; cluster.kernel.now < end; await pass(50)) {
        if (load === 'under writes') await cluster.write();
      }
    };
    await run(1_000);
    const probes = vi.spyOn(SimAdmin.prototype, 'regularProbe');
    const otherProbes = vi.spyOn(SimAdmin.prototype, 'probe');
    const signs = vi.spyOn(SimBinlogsvrClient.prototype, 'signOfLife');
    const reports = vi.spyOn(SimBinlogsvrClient.prototype, 'report');
    onTestFinished(() => void vi.restoreAllMocks());
    await run(20 * beatMs);
    const inEachBeat = [probes, signs].map(({ mock }) => mock.calls.length / 20 / 3);
    expect(inEachBeat).toEqual([expect.closeTo(1, 1), expect.closeTo(1, 1)]);
    expect(otherProbes).not.toHaveBeenCalled();
    expect(reports).not.toHaveBeenCalled();
    for (const { node } of cluster.nodes) expect(node.server?.services.view().agentAlive).toBe(true);
  });

  const freeze = ({ side }: Full): void => side.mysqld.freeze(20_000);
  const hasNoLease = (view: View): boolean => view.leaseRemainingMs === 0;
  /** Each row has a fault, where it happens, the simulated time in which the node's view must show it, and how. */
  const FAULTS: readonly [string, 'master' | 'replica', number, (on: Full) => void, (view: View) => boolean][] = [
    [
      'a changed setting',
      'replica',
      420,
      ({ side }) => side.mysqld.change('binlog_format', 'MIXED'),
      ({ agent }) => !agent?.servingReads,
    ],
    ['a frozen mysqld', 'replica', 3_220, freeze, ({ agent }) => agent?.silent === true],
    ['a frozen mysqld', 'master', 4_020, freeze, hasNoLease],
    ['a stalled disk', 'master', 4_020, ({ side }) => side.mysqld.stallDisk(20_000), hasNoLease],
    [
      'a frozen agent',
      'replica',
      1_020,
      ({ node }) => node.processes.get('agent')?.freeze(20_000),
      (view) => !view.agentAlive,
    ],
  ];

  it.each(FAULTS)('notices %s on a %s within %i ms', async (what, where, limitMs, inject, shows) => {
    for (const offsetMs of [0, 130, 260, 390].slice(0, count(4, 1))) {
      const { cluster, pass, [where]: victim } = await steady();
      const isShown = (): boolean => shows(victim.node.server?.services.view() as View);
      await pass(offsetMs);
      expect(isShown()).toBe(false);
      inject(victim);
      await cluster.until(what, isShown, limitMs);
    }
  });
});

it('a commit whose append the log refuses gets no ack, even if the agent has yet to hear that its epoch is over', async () => {
  const cluster = new Cluster(3, 1);
  await cluster.write();
  const { node, side } = await cluster.masterServes();
  node.processes.get('agent')?.freeze(5000);
  const { replicatedLog } = (node.server as NonNullable<typeof node.server>).services;
  const { epoch, renewal } = replicatedLog.state;
  const refusals: string[] = [];
  replicatedLog.onApplied(({ value, code }) => value.kind === 'append' && refusals.push(String(code)));
  void replicatedLog.propose(
    { kind: 'fence', epoch, basedOnRenewal: renewal, by: node.id, release: true },
    'lease',
    1000,
  );
  await cluster.until('the epoch is closed', () => !replicatedLog.state.open);
  let isAcked = false;
  const write = side.mysqld.connect(cluster.client).then((session) => session.write({ late: '1' }));
  write.then(() => (isAcked = true)).catch(() => {});
  await cluster.kernel.runUntil(cluster.kernel.now + 200);
  expect([refusals[0], isAcked]).toEqual(['WRONG_EPOCH', false]);
});
