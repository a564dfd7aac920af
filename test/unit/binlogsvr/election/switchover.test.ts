import { beforeEach, describe, expect, test } from 'vitest';
import { epochOf, type InstanceId, instanceId, monoMs, type NodeId, nodeId } from '../../../../base/brands.ts';
import type { RepairVerdict } from '../../../../base/check/repair-verdict.ts';
import type { Suspect } from '../../../../base/check/trust.ts';
import { type Clock, silentLogger } from '../../../../base/ports.ts';
import { initialState } from '../../../../binlogsvr/core/state/state-machine.ts';
import type { ReplicatedState } from '../../../../binlogsvr/core/state/state-types.ts';
import { Drainer } from '../../../../binlogsvr/drain/drainer.ts';
import { ElectionTurn } from '../../../../binlogsvr/election/election-turn.ts';
import { Succession } from '../../../../binlogsvr/election/succession.ts';
import { Switchover } from '../../../../binlogsvr/election/switchover.ts';
import { ProofDesk } from '../../../../binlogsvr/proof/proof-desk.ts';
import type { AgentReport } from '../../../../proto/binlogsvr-types.ts';
import { without } from '../../../script/steps.ts';
import { checkJson, suspectsOf } from '../../../support/fakes/check-states.ts';

/** A clock moved by hand. */
class Hand implements Clock {
  #now = 1000;
  #timers: { at: number; run: () => void }[] = [];
  now = () => monoMs(this.#now);
  wall = () => this.#now;
  soon = (work: () => void) => void queueMicrotask(work);
  after = (ms: number, run: () => void) => {
    const timer = { at: this.#now + ms, run };
    this.#timers.push(timer);
    return () => {
      this.#timers = this.#timers.filter((each) => each !== timer);
    };
  };
  async run(ms: number): Promise<void> {
    const end = this.#now + ms;
    for (;;) {
      for (let i = 0; i < 100; i += 1) await Promise.resolve();
      const next = this.#timers.filter(({ at }) => at <= end).sort((a, b) => a.at - b.at)[0];
      if (next === undefined) break;
      this.#timers = this.#timers.filter((each) => each !== next);
      this.#now = Math.max(this.#now, next.at);
      next.run();
    }
    this.#now = end;
  }
}

type Agent = Partial<AgentReport> | null;

const OBJECTS: Agent = { takeOverObjection: 'XA transactions are prepared' };

/** Three nodes; 1 is master of epoch 3. Words between them take no time. */
class Trio {
  readonly clock = new Hand();
  state: ReplicatedState = {
    ...initialState(),
    baseline: { node: nodeId(1), gtidSet: '' },
    epoch: epochOf(3),
    master: nodeId(1),
    open: true,
    appliedIndex: instanceId(9),
    lastTransactionIndex: instanceId(8),
    members: [1, 2, 3].map((node) => ({ node: nodeId(node), storeId: `s${node}` })),
  };
  readonly agents: Record<number, Agent> = { 1: {}, 2: { takesOver: 3 }, 3: { takesOver: 3 } };
  readonly executed: Record<number, number> = { 1: 9, 2: 9, 3: 9 };
  readonly lagMs: Record<number, number> = { 1: 0, 2: 0, 3: 0 };
  suspects: readonly Suspect[] = [];
  readonly proved: Record<number, number> = { 2: 0, 3: 0 };
  rivals: readonly number[] = [];
  verdict: RepairVerdict = { kind: 'equal' };
  readonly desk = new ProofDesk({ clock: this.clock, definedAt: () => this.state.definedAt, unproved: () => [] });
  sessions = 0;
  lastLarge = 0;
  readonly cut = new Set<number>();
  readonly standing = new ElectionTurn(this.clock);
  /** What node 1's agent does with an order. */
  onOrder: (to: NodeId, id: number) => void = (to) => this.transferred(to);
  readonly #at: Record<number, Succession> = {};
  readonly drainer = new Drainer({
    clock: this.clock,
    clients: {
      drainMs: () => 1000,
      sessions: async () => [],
      count: async () => this.sessions,
      rowsChanged: async () => new Map(),
      statesOf: async () => [],
      addresses: async () => new Map(),
    },
    isUp: (node) => !this.cut.has(node),
    changed: () => {},
  });
  readonly service: Switchover;

  constructor() {
    for (const node of [1, 2, 3]) {
      this.#at[node] = new Succession({
        self: nodeId(node),
        clock: this.clock,
        state: () => this.state,
        send: (to, message) => {
          if (!this.cut.has(to) && !this.cut.has(node)) this.#at[to]?.heard(nodeId(node), message);
        },
        agent: () => this.agents[node] as AgentReport | null,
        executed: () => this.executed[node] as InstanceId,
        lagMs: () => this.lagMs[node] as number,
        changed: () => {},
      });
    }
    this.service = new Switchover({
      suspects: () => this.suspects,
      proof: {
        desk: this.desk,
        provedUpTo: (node) => this.proved[node] as number,
        verdict: () => this.verdict,
        rivals: () => this.rivals,
      },
      isFuller: () => false,
      self: nodeId(1),
      clock: this.clock,
      log: silentLogger,
      state: () => this.state,
      chosenUpTo: () => 9,
      lastLarge: () => this.lastLarge,
      peer: (node) => ({ connected: !this.cut.has(node), chosenUpTo: 9 }),
      agent: () => this.agents[1] as AgentReport | null,
      succession: this.succession,
      drainer: this.drainer,
      orders: {
        orderSwitchover: (to, epoch, id) => {
          this.standing.orderSwitchover(to, epoch, id);
          this.onOrder(to, id);
        },
        withdraw: (id) => this.standing.withdraw(id),
      },
    });
  }

  get succession(): Succession {
    return this.#at[1] as Succession;
  }

  asked(node: number): number {
    return this.#at[node]?.takesOver ?? 0;
  }

  /** Node 2 agrees and objects again, and the master reads both answers from its socket at once. */
  waver(): void {
    for (const agent of [{ takesOver: 3 }, OBJECTS]) {
      this.agents[2] = agent;
      this.#at[2]?.reported();
    }
  }

  transferred(to: number): void {
    this.state = { ...this.state, epoch: epochOf(this.state.epoch + 1), master: nodeId(to) };
  }

  async of<T>(work: Promise<T>, ms = 30_000): Promise<T | string> {
    const settled = work.catch((error: { code: string }) => error.code);
    await this.clock.run(ms);
    return settled;
  }
}

let trio: Trio;
beforeEach(() => {
  trio = new Trio();
});

describe('after DDL, a switchover', () => {
  const proof = { nodes: {}, subjects: [{ schema: 's', name: 't', rewrittenBytes: 0 }], count: 1, authors: [] };
  const differ = (...nodes: number[]) => nodes.map((node) => ({ node, why: 'it differs', differs: true as const }));
  const at = (ms: number, change: () => unknown) => trio.clock.after(ms, change);
  const answerAt = (ms: number) =>
    at(ms, async () => {
      const { demand } = await trio.desk.news({ known: null, answered: 0 }, 1);
      await trio.desk.news({ known: null, answered: demand }, 1);
    });
  beforeEach(() => {
    trio.state = { ...trio.state, definedAt: 5, check: { version: 1, json: checkJson({ proof }) } };
    trio.onOrder = (to) => {
      trio.service.requireTrusted(to);
      trio.transferred(to);
    };
  });

  test('goes to the node that is proved first, although another is further', async () => {
    trio.executed[3] = 8;
    answerAt(10);
    at(20_000, () => Object.assign(trio.proved, { 3: 5 }));
    const outcome = trio.service.switchover(0, 5000, { proofMs: 60_000 });
    expect(await trio.of(outcome)).toMatchObject({ accepted: true, master: 3 });
  });

  test.each([0, 2])('to node %i names the tables when its time runs out', async (to) => {
    const reason = expect.stringContaining('node 2 has not been compared with the master in s.t');
    expect(await trio.of(trio.service.switchover(to, 5000), 5000)).toMatchObject({ accepted: false, reason });
  });

  test.each([{ force: true }, { isUrgent: true }])(
    'with %j waits for a part of its time, and goes on',
    async (terms) => {
      const outcome = trio.service.switchover(0, 8000, terms);
      await trio.clock.run(3900);
      expect(trio.state.master).toBe(1);
      expect(await trio.of(outcome, 200)).toMatchObject({ accepted: true });
    },
  );

  test.each([
    [300, 400],
    [60_000, 5100],
  ])('waits for the written tables, if that takes %i ms, for less than %i ms', async (ms, limitMs) => {
    trio.proved[2] = 5;
    answerAt(ms);
    const outcome = trio.service.switchover(2, 5000, { proofMs: 60_000 });
    await trio.clock.run(limitMs - 200);
    expect(trio.state.master).toBe(1);
    expect(await trio.of(outcome, 200)).toMatchObject({ accepted: true });
  });

  test.each([
    ['repair', 'accepted', true],
    [
      'operator',
      'reason',
      expect.stringMatching(/--force, because it differs. Nothing is repaired by itself, because of a doubt/),
    ],
  ] as const)('whose proof finds a difference waits only for a repair (%s)', async (kind, field, value) => {
    answerAt(10);
    at(500, () => {
      Object.assign(trio.proved, { 2: 5, 3: 5 });
      trio.suspects = differ(2, 3);
      trio.verdict = { kind, right: [1], wrong: [2, 3], why: 'of a doubt', hasReturned: false };
    });
    at(20_000, () => Object.assign(trio, { suspects: differ(3) }));
    expect(await trio.of(trio.service.switchover(2, 5000, { proofMs: 60_000 }))).toHaveProperty(field, value);
  });

  test.each([0, 2])('to node %i also waits until the repaired node has started its mysqld', async (to) => {
    answerAt(10);
    Object.assign(trio.proved, { 2: 5, 3: 5 });
    Object.assign(trio, { suspects: differ(2, 3), verdict: { kind: 'repair', right: [1], wrong: [2, 3] } });
    trio.agents[2] = { role: 'recovering' };
    at(10_000, () => Object.assign(trio, { suspects: differ(3) }));
    at(25_000, () => Object.assign(trio.agents, { 2: { takesOver: 3 } }));
    expect(await trio.of(trio.service.switchover(to, 5000, { proofMs: 60_000 }))).toMatchObject({ accepted: true });
  });

  test.each([
    [0, true],
    [500, false],
  ])('is forced to a node that has differed since %i ms only if the operator knew: %s', async (ms, accepted) => {
    const find = () => Object.assign(trio, { suspects: differ(2) });
    if (ms === 0) find();
    else at(ms, find);
    expect(await trio.of(trio.service.switchover(2, 5000, { force: true }))).toMatchObject({ accepted });
  });

  test.each([
    [1000, true],
    [4000, false],
  ])(
    'holds its drain for DDL that has committed meanwhile, if that is proved after %i ms: %s',
    async (ms, accepted) => {
      trio.proved[2] = 5;
      trio.lagMs[2] = 900;
      answerAt(10);
      at(100, () => {
        trio.state = { ...trio.state, definedAt: 6 };
        trio.lagMs[2] = 0;
      });
      at(ms, () => Object.assign(trio.proved, { 2: 6 }));
      expect(await trio.of(trio.service.switchover(2, 5000))).toMatchObject({ accepted });
    },
  );

  test.each([
    [0, false, { accepted: true, master: 3 }],
    [2, false, { accepted: false, reason: expect.stringContaining('switchover 2 --force') }],
    [2, true, { accepted: true, master: 2 }],
  ])('to node %i, with force %s, minds a trusted node that is not known to be right', async (to, force, outcome) => {
    Object.assign(trio.proved, { 2: 5, 3: 5 });
    trio.rivals = [2];
    answerAt(10);
    expect(await trio.of(trio.service.switchover(to, 5000, { force }))).toMatchObject(outcome);
  });

  test('needs the proof at the transfer also if binlogsvr has restarted since the order', () => {
    expect(() => trio.service.requireTrusted(2)).toThrow('node 2 has not been compared');
  });

  test('is refused without switchover-waits-for-the-proof, if the proof takes longer than a drain may', async () => {
    without('switchover-waits-for-the-proof');
    at(20_000, () => Object.assign(trio.proved, { 2: 5, 3: 5 }));
    expect(await trio.of(trio.service.switchover(0, 5000, { proofMs: 60_000 }))).toMatchObject({ accepted: false });
  });

  test.each([
    ['is refused at the transfer if DDL has committed after the drain', [], { accepted: false, master: 1 }],
    ['goes to an unproved node without transfer-needs-the-proof', ['transfer-needs-the-proof'], { accepted: true }],
  ] as const)('%s', async (_, off, outcome) => {
    without(...off);
    trio.proved[2] = 5;
    answerAt(10);
    const { onOrder } = trio;
    trio.onOrder = (to, id) => {
      trio.state = { ...trio.state, definedAt: 6 };
      onOrder(to, id);
    };
    expect(await trio.of(trio.service.switchover(2, 5000))).toMatchObject(outcome);
  });
});

describe('a switchover', () => {
  test('goes to a node that has agreed and is close behind', async () => {
    expect(await trio.of(trio.service.switchover(3, 5000))).toEqual({
      accepted: true,
      code: '',
      reason: '',
      ask: 0,
      master: 3,
      epoch: 4,
      drain: { limitMs: 1000, tookMs: 0, ended: [], problem: '' },
    });
  });

  test.each([
    [1000, 3],
    [4000, 1],
  ])('passes over a suspect: if the trusted node is ready after %i ms, node %i is master', async (ms, master) => {
    trio.suspects = suspectsOf(2);
    trio.lagMs[3] = 900;
    trio.clock.after(ms, () => {
      trio.lagMs[3] = 0;
    });
    expect(await trio.of(trio.service.switchover(0, 5000))).toMatchObject({ accepted: master === 3, master });
  });

  test.each([
    [2, true],
    [0, false],
  ])('to node %i may go on if the successor becomes suspect meanwhile: %s', async (named, accepted) => {
    trio.onOrder = (to) => {
      trio.suspects = suspectsOf(to);
      trio.service.requireTrusted(to);
      trio.transferred(to);
    };
    expect(await trio.of(trio.service.switchover(named, 5000))).toMatchObject({ accepted });
  });

  test('goes to the least-lagged node if none is named', async () => {
    trio.executed[2] = 5;
    expect(await trio.of(trio.service.switchover(0, 5000))).toMatchObject({ accepted: true, master: 3 });
  });

  test('waits for a node to catch up and agree', async () => {
    trio.lagMs[2] = 2000;
    trio.agents[2] = {};
    trio.clock.after(800, () => {
      trio.lagMs[2] = 10;
      trio.agents[2] = { takesOver: 3 };
    });
    expect(await trio.of(trio.service.switchover(2, 5000))).toMatchObject({ accepted: true, master: 2 });
  });

  test.each([
    ['the master itself', 1, () => {}, /master already/],
    ['a stranger', 9, () => {}, /not a member/],
    ['a node that lags', 2, (t: Trio) => (t.lagMs[2] = 900), /900 ms behind, at most 250/],
    ['a node that is away', 2, (t: Trio) => t.cut.add(2), /node 2 does not answer/],
    ['a node without an agent', 2, (t: Trio) => (t.agents[2] = null), /its agent does not report/],
    [
      'a node that objects',
      2,
      (t: Trio) => (t.agents[2] = { takeOverObjection: 'replication stopped' }),
      /replication stopped/,
    ],
    [
      'anybody, when all lag',
      0,
      (t: Trio) => (t.lagMs[2] = t.lagMs[3] = 900),
      /nobody can take over: node 2 is 900 ms/,
    ],
    ['a master without an agent', 2, (t: Trio) => (t.agents[1] = null), /its mysqld cannot be made read-only/],
  ])('is refused, with nothing done: %s', async (_, to, change, reason) => {
    change(trio);
    trio.onOrder = () => expect.unreachable('nothing may be closed');
    const outcome = await trio.of(trio.service.switchover(to, 2000));
    expect(outcome).toMatchObject({ accepted: false, code: 'MEMBER_REFUSED', master: 1, epoch: 3 });
    expect((outcome as { reason: string }).reason).toMatch(reason);
  });

  test('is refused by a node that is not the master, which names the master', async () => {
    trio.transferred(2);
    expect(await trio.of(trio.service.switchover(3, 2000))).toMatchObject({
      accepted: false,
      code: 'NOT_LEADER',
      ask: 2,
    });
  });

  test('says why it was undone, and its order is withdrawn', async () => {
    trio.onOrder = (_, id) => {
      trio.agents[1] = { undoneId: id, undoneReason: 'a statement holds the lock' };
      trio.succession.reported();
    };
    expect(await trio.of(trio.service.switchover(2, 2000))).toMatchObject({
      accepted: false,
      reason: 'undone, node 1 goes on as master: a statement holds the lock',
    });
    const facts = {
      self: nodeId(1),
      state: trio.state,
      takeoverInMs: 1000,
      removed: false,
      suspects: [],
      quorum: true,
      isUp: () => true,
    };
    expect(trio.standing.view(facts)).toMatchObject({ handOverTo: 0, handOverId: 0 });
  });

  test('has an unknown outcome if its end is not seen in time', async () => {
    trio.onOrder = () => {};
    expect(await trio.of(trio.service.switchover(2, 2000))).toBe('TIMEOUT');
  });

  test('is refused while another one runs', async () => {
    trio.onOrder = () => {};
    const first = trio.service.switchover(2, 2000);
    first.catch(() => {});
    expect(await trio.of(trio.service.switchover(3, 2000), 100)).toMatchObject({ accepted: false, code: 'BUSY' });
    await trio.clock.run(30_000);
  });
});

describe('the successor', () => {
  test('is asked only during a switchover, and only by the current master', async () => {
    const work = trio.succession.until([nodeId(2)], 3, () => false, trio.clock.now() + 1000);
    await trio.clock.run(100);
    expect([trio.asked(2), trio.asked(3)]).toEqual([3, 0]);
    await trio.clock.run(2000);
    expect(await work).toBe(false);
    expect(trio.asked(2)).toBe(0);
  });

  test('must have executed the whole log, or the transfer is refused', async () => {
    trio.executed[2] = 7;
    expect(await trio.of(trio.succession.executedAll(nodeId(2), 3, 500))).toBe('NOT_EXECUTED');
    const work = trio.succession.executedAll(nodeId(2), 3, 500);
    trio.executed[2] = 8;
    expect(await trio.of(work)).toBe(8);
    trio.transferred(3);
    expect(await trio.of(trio.succession.executedAll(nodeId(2), 3, 500))).toBe('WRONG_EPOCH');
  });
});

describe('a successor that takes its agreement back at once gets the rest of its time', () => {
  async function waverAndAgree(): Promise<void> {
    trio.agents[2] = OBJECTS;
    await trio.clock.run(100);
    trio.waver();
    await trio.clock.run(100);
    trio.agents[2] = { takesOver: 3 };
  }

  test.each([0, 2])('before a switchover to node %i', async (to) => {
    trio.agents[2] = trio.agents[3] = OBJECTS;
    const outcome = trio.service.switchover(to, 10_000);
    await trio.clock.run(1000);
    await waverAndAgree();
    expect(await trio.of(outcome)).toMatchObject({ accepted: true, master: 2 });
  });

  test('during the drain', async () => {
    trio.drainer.addProxies(3);
    const outcome = trio.service.switchover(2, 10_000, { drainMs: 5000 });
    await trio.clock.run(100);
    await waverAndAgree();
    expect(await trio.of(outcome)).toMatchObject({ accepted: true, master: 2 });
  });

  test('before the transfer', async () => {
    trio.agents[2] = OBJECTS;
    const executed = trio.succession.executedAll(nodeId(2), 3, 2000).catch(String);
    await waverAndAgree();
    expect(await trio.of(executed)).toBe(9);
  });
});

describe('the drain of a switchover', () => {
  /** Begins a switchover to node 2 that waits for the proxies of node 3. */
  async function begin() {
    trio.drainer.addProxies(3);
    const outcome = trio.service.switchover(2, 10_000, { drainMs: 5000 });
    await trio.clock.run(100);
    expect(trio.drainer.announced).toMatchObject({ to: 2, overdue: false });
    return { outcome, id: trio.drainer.announced?.id ?? 0 };
  }

  test('ends with the last report, and ignores one about an earlier drain', async () => {
    const { outcome, id } = await begin();
    trio.drainer.reported({ id: id - 1, overdue: false, node: 3 });
    await trio.clock.run(100);
    trio.drainer.reported({ id, overdue: false, node: 3 });
    expect(await trio.of(outcome)).toMatchObject({ accepted: true, drain: { tookMs: 200 } });
    expect(trio.drainer.announced).toBeNull();
  });

  test('waits for a silent proxy until the limit, and then for the last answers', async () => {
    const { outcome } = await begin();
    await trio.clock.run(5000);
    expect(trio.drainer.announced?.overdue).toBe(true);
    expect(await trio.of(outcome)).toMatchObject({ accepted: true, drain: { tookMs: 5250 } });
  });

  test('does not wait for a node that is down', async () => {
    const { outcome } = await begin();
    trio.cut.add(3);
    trio.drainer.poke();
    expect(await trio.of(outcome)).toMatchObject({ accepted: true, drain: { tookMs: 100 } });
  });

  test('waits for an XA transaction that is prepared while the successor still objects to an earlier one', async () => {
    const { outcome } = await begin();
    const { xa } = trio.state;
    trio.agents[2] = OBJECTS;
    await trio.clock.run(100);
    trio.state = { ...trio.state, xa: { ...xa, prepared: [{ from: 10 } as never] } };
    await trio.clock.run(4000);
    trio.state = { ...trio.state, xa };
    trio.agents[2] = { takesOver: 3 };
    expect(await trio.of(outcome)).toMatchObject({ accepted: true, master: 2 });
  });

  test.each([0, 100, 5100])('is called off if its call is cancelled after %i ms', async (ms) => {
    trio.drainer.addProxies(3);
    const at = trio.clock.now() + ms;
    const outcome = trio.service.switchover(2, 10_000, { drainMs: 5000, isCancelled: () => trio.clock.now() >= at });
    await trio.clock.run(ms + 50);
    expect(trio.drainer.announced).toBeNull();
    expect(await outcome).toMatchObject({ accepted: false, master: 1, reason: expect.stringContaining('interrupted') });
    expect(await trio.of(trio.service.switchover(2, 10_000, { drainMs: 0 }))).toMatchObject({
      accepted: true,
      master: 2,
    });
  });

  test('goes on if its call is cancelled after the agent has got the order', async () => {
    let isOrdered = false;
    trio.onOrder = (to) => {
      isOrdered = true;
      trio.clock.after(500, () => trio.transferred(to));
    };
    const outcome = trio.service.switchover(2, 10_000, { drainMs: 5000, isCancelled: () => isOrdered });
    expect(await trio.of(outcome)).toMatchObject({ accepted: true, master: 2 });
  });

  test.each([
    ['node', () => trio.cut.add(2)],
    ['agent', () => Object.assign(trio.agents, { 2: null })],
  ])("is called off if the successor's %s dies", async (_, die) => {
    const { outcome } = await begin();
    die();
    expect(await trio.of(outcome)).toMatchObject({ master: 1, reason: expect.stringContaining('called off') });
    expect(trio.drainer.announced).toBeNull();
  });
});

test('a drain stops waiting for a supervisor that no longer asks for the lease', async () => {
  const { drainer, clock } = new Trio();
  for (const node of [1, 2]) {
    drainer.addProxies(node);
    drainer.askedForLease(node, 3400);
  }
  const drained = drainer.drain(7, 2, 60_000, new AbortController().signal);
  for (let i = 0; i < 6; i += 1) {
    await clock.run(750);
    if (i === 0) drainer.reported({ id: 7, overdue: false, node: 1 });
    drainer.askedForLease(1, 3400);
  }
  await clock.run(70_000);
  expect((await drained).tookMs).toBe(3750);
});

describe('a master that may hold unlogged writes', () => {
  const marked = (): Trio => {
    const cluster = new Trio();
    cluster.agents[1] = { unlogged: { why: 'a load', at: 1, file: 'mark' } };
    return cluster;
  };

  test('switches over only if the operator insists', async () => {
    const cluster = marked();
    expect(await cluster.of(cluster.service.switchover(2, 5000))).toMatchObject({ accepted: false, master: 1 });
    expect(await cluster.of(cluster.service.leave(nodeId(2), 5000))).toBe('MEMBER_REFUSED');
    expect(await cluster.of(cluster.service.switchover(2, 5000, { drainMs: 0, force: true }))).toMatchObject({
      accepted: true,
      master: 2,
    });
  });

  test('is left without unlogged-master-stays', async () => {
    without('unlogged-master-stays');
    const cluster = marked();
    expect(await cluster.of(cluster.service.switchover(2, 5000))).toMatchObject({ accepted: true, master: 2 });
  });
});

describe('a master with many sessions', () => {
  let nodes: Trio;
  beforeEach(() => {
    nodes = new Trio();
    nodes.sessions = 5000;
    nodes.drainer.addProxies(1);
  });

  async function letSessionsLeave(ms: number): Promise<void> {
    for (let passed = 0; passed < ms; passed += 100) {
      nodes.sessions -= 10;
      await nodes.clock.run(100);
    }
  }

  test('holds no client while idle sessions keep leaving, and does not count that time', async () => {
    const outcome = nodes.service.switchover(2, 2000);
    await letSessionsLeave(20_000);
    expect(nodes.drainer).toMatchObject({ notice: { to: 2 }, announced: null });
    expect(await nodes.of(outcome)).toMatchObject({ accepted: true });
  });

  test('does not begin its drain because no session has left for a few seconds', async () => {
    const outcome = nodes.service.switchover(2, 2000);
    await nodes.clock.run(5000);
    await letSessionsLeave(5000);
    expect(nodes.drainer).toMatchObject({ notice: { to: 2 }, announced: null });
    expect(await nodes.of(outcome)).toMatchObject({ accepted: true });
  });

  test.each([
    [1000, 4000],
    [5000, 9500],
  ])('with %i of them, goes on within %i ms if a proxy hangs or does not know the notice', async (sessions, ms) => {
    nodes.sessions = sessions;
    expect(await nodes.of(nodes.service.switchover(2, 2000), ms)).toMatchObject({ accepted: true });
  });

  test('does not drain if the successor has failed meanwhile', async () => {
    const outcome = nodes.service.switchover(2, 2000);
    await letSessionsLeave(1000);
    nodes.lagMs[2] = 5000;
    expect(await nodes.of(outcome)).toMatchObject({ reason: expect.stringContaining('only idle connections') });
    expect(nodes.drainer.notice).toBeNull();
  });

  test('ends no session while others are still leaving an overdue drain', async () => {
    nodes.sessions = 1000;
    const outcome = nodes.service.switchover(2, 2000);
    await nodes.clock.run(2500);
    await letSessionsLeave(3000);
    expect(nodes.drainer.announced).toMatchObject({ overdue: true });
    expect(await nodes.of(outcome)).toMatchObject({ accepted: true });
  });

  test('begins no drain while the successor applies a large transaction that shows no lag yet', async () => {
    nodes.lastLarge = 8;
    nodes.executed[2] = 7;
    const outcome = nodes.service.switchover(2, 20_000);
    await nodes.clock.run(2500);
    expect(nodes.drainer.announced).toBeNull();
    nodes.executed[2] = 9;
    expect(await nodes.of(outcome)).toMatchObject({ accepted: true });
  });

  test('ends no session if the successor cannot apply what was committed in the drain', async () => {
    const outcome = nodes.service.switchover(2, 2000);
    await nodes.clock.run(2500);
    nodes.state = { ...nodes.state, lastTransactionIndex: instanceId(20) };
    const reason = expect.stringContaining('no transaction was ended: node 2 has executed 9 of 20');
    expect(await nodes.of(outcome)).toMatchObject({ accepted: false, reason });
  });
});
