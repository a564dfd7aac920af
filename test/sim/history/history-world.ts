// The simulated world in which an operator loses, unmounts, returns, rolls back and copies disks.

import { type NodeId, nodeId } from '../../../base/brands.ts';
import type { Prng } from '../../../base/prng.ts';
import type { LeaseTimes } from '../../../base/topology.ts';
import type { UpkeepPace } from '../../../binlogsvr/core/upkeep-pace.ts';
import { Chains } from '../checkers/chains.ts';
import { type Check, checkOf } from '../checkers/check.ts';
import { homeOf, placeOf, type Site } from '../machine/addresses.ts';
import { Kernel } from '../machine/kernel.ts';
import { SimNetwork } from '../machine/network.ts';
import type { FaultEvent } from '../plans/faults.ts';
import { Tally } from '../tally.ts';
import type { WorldOptions, WorldResult } from '../world.ts';
import { addProxy } from './clients.ts';
import { Host, type HostContext } from './host.ts';
import { keysInUse, Ledger } from './ledger.ts';
import { MISTAKES, Mistakes, STORIES } from './mistakes.ts';
import { followAdvice, statusOf } from './remedies.ts';
import { CALL_MS, type Stage } from './stage.ts';

const LEASE: LeaseTimes = { leaseMs: 1500, renewMs: 250, takeoverMs: 1750 };
/** `durableMs` must exceed the second within which InnoDB flushes, as it does in production. */
const PACE: UpkeepPace = {
  needsMs: 250,
  purgeMs: 500,
  durableMs: 1500,
  sampleInstances: 8,
  purgeMargin: 16,
  floorsMs: 1000,
};
const STEP_MS = 500;
/** Nodes that run for this long have met. */
const MEET_MS = 3_000;
const SETTLE_MS = 12_000;
const ROUNDS_MAX = 8;
/** The hosts of a copy have the numbers of their nodes plus this. */
const COPY_PLACES = 10;
/** Likewise the hosts to which the nodes move. */
const NEW_PLACES = 20;

/** The founders, and the role of each node that joins them. */
const SHAPES = {
  three: { founders: 3, joiners: [] },
  five: { founders: 5, joiners: [] },
  learner: { founders: 3, joiners: ['learner'] },
  witness: { founders: 2, joiners: ['witness'] },
  'lone founder': { founders: 1, joiners: ['voter', 'voter'] },
} as const;

const checkTogether: Check = checkOf('together');
const checkLiveness: Check = checkOf('liveness');

/** Every second seed begins with one of the stories. */
export const storyOf = (seed: number): string | undefined =>
  Object.keys(STORIES)[seed % (2 * Object.keys(STORIES).length)];

/** One run has purges, clones, stopped appliers and finite disks together. The README says what it checks. */
export class HistoryWorld {
  readonly kernel: Kernel;
  readonly faultEvents: readonly FaultEvent[] = [];
  readonly #tally = new Tally();
  readonly #chains = new Chains();
  readonly #random: Prng;
  readonly #context: HostContext;
  readonly #shape: (typeof SHAPES)[keyof typeof SHAPES];
  readonly #hosts: Host[] = [];
  readonly #stage: Stage;
  /** Since when each binlogsvr runs. */
  readonly #upSince = new WeakMap<object, number>();
  /** The nodes that force-quorum has given up. What they acknowledge afterwards is given up too. */
  readonly #givenUp = new Set<number>();
  /** The hosts from which the nodes have moved, and the one that was left running. */
  readonly #left = new Set<Host>();
  #forgotten: Host | undefined;
  readonly #foundings = new Set<string>();
  #survivor: Host | null = null;
  #rows = 0;
  #acknowledged = 0;
  #clientsRest = true;

  constructor({ seed, trace = false, drain }: WorldOptions) {
    const kernel = new Kernel(seed, { trace, ...(drain === undefined ? {} : { drain }) });
    this.kernel = kernel;
    const random = kernel.fork();
    this.#random = random;
    const isAboutFounding = storyOf(seed)?.includes('remember') === true;
    const shape = isAboutFounding
      ? random.pick(['three', 'lone founder'] as const)
      : random.pick(['three', 'three', 'three', 'five', 'learner', 'witness', 'lone founder'] as const);
    this.#shape = SHAPES[shape];
    this.#tally.add(`cluster with ${shape}`);
    const isCapped = storyOf(seed)?.includes('cap') || random.chance(1, 2);
    const profile = { delayMs: [0.1, 2], lossChance: 0, duplicateChance: 0, lateChance: 0, lateMsMax: 0 } as const;
    this.#context = {
      kernel,
      network: new SimNetwork(kernel, profile, this.#tally),
      tally: this.#tally,
      log: this.#chains,
      nodes: Array.from({ length: this.#shape.founders }, (_, i) => nodeId(i + 1)),
      lease: LEASE,
      leaseMoves: () => {},
      diskProfile: { syncMs: [0.2, 2], slowChance: 0, slowMsMax: 0, failChance: 0 },
      driftMax: 100,
      upkeep: { pace: PACE, ...(isCapped && { purge: { keepMs: 3_600_000, keepBytes: 2_000, capBytes: 6_000 } }) },
      hosts: () => this.#hosts,
      divergedData: random.pick(['set-aside', 'erase'] as const),
      cloneMs: random.pick([300, 6_000]),
      syncMaster: random.chance(1, 3) || storyOf(seed)?.includes('newer data') === true,
      remembers: isAboutFounding || (random.chance(1, 2) && storyOf(seed)?.includes('not mounted') !== true),
    };
    kernel.trace(
      'world',
      () =>
        `seed ${seed}: ${shape}, ${storyOf(seed)}, ${JSON.stringify({ ...this.#context.upkeep, ...this.#context, kernel: 0, network: 0, log: 0, tally: 0 })}`,
    );
    for (let id = 1; id <= this.#shape.founders + this.#shape.joiners.length; id += 1)
      this.#addHost(nodeId(id), homeOf(nodeId(id)));
    this.#stage = this.#makeStage();
  }

  /** @throws SimFailure for the first check that fails */
  async run(): Promise<WorldResult> {
    const { kernel } = this;
    try {
      await this.#setUp();
      await this.#makeMistakes();
      await this.#recover();
    } catch (error) {
      kernel.fail(error);
    }
    if (kernel.failure !== null) throw kernel.failure;
    return {
      seed: kernel.seed,
      simulatedMs: kernel.now,
      events: kernel.fired,
      digest: kernel.digest,
      counts: this.#tally.toJSON(),
    };
  }

  #addHost(id: NodeId, site: Site): Host {
    const host = new Host(this.#context, id, site, this.#roleOf(id) === 'witness');
    host.node.inUse = true;
    addProxy(this.#context, host, {
      everyMs: 300,
      nextKey: () => (this.#clientsRest ? null : `row ${++this.#rows}`),
      acknowledged: (key, through, master) => this.#wasAcknowledged(key, through, master),
    });
    this.#hosts.push(host);
    return host;
  }

  #roleOf(id: NodeId): 'voter' | 'learner' | 'witness' {
    return this.#shape.joiners[id - this.#shape.founders - 1] ?? 'voter';
  }

  #wasAcknowledged(key: string, through: Host, master: Host): void {
    this.kernel.trace(`client ${through.place}`, () => `wrote ${key} on ${master.place}`);
    this.#tally.add('write acknowledged');
    const [own, theirs] = [through, master].map(({ server }) => server?.services.replicatedLog.state);
    checkTogether(
      isCopy(through) === isCopy(master),
      () => `a client of host ${through.place} has written to host ${master.place}`,
    );
    checkTogether(
      !own || !theirs || !this.#chains.haveParted(own, theirs),
      () => `node ${through.id} has sent a client to node ${master.id}, which has another history`,
    );
    this.#acknowledged += 1;
    if (!isCopy(master) && !this.#givenUp.has(master.id)) this.#stage.ledger.acknowledged(key);
  }

  #makeStage(): Stage {
    const originals = (): readonly Host[] => this.#hosts.filter((host) => !isCopy(host) && !this.#left.has(host));
    const members = (): readonly Host[] => originals().filter(({ node }) => node.inUse);
    return {
      random: this.#random,
      ledger: new Ledger(),
      hurts: 0,
      originals,
      members,
      master: () =>
        members().find(({ status }) => status?.view.agent?.servingWrites && status.view.leaseRemainingMs > 0),
      pass: (ms) => this.#pass(ms),
      rest: async (ms) => {
        this.#clientsRest = true;
        await this.#pass(ms);
        this.#clientsRest = false;
      },
      say: (text, what) => {
        this.kernel.trace('operator', () => text);
        this.#tally.add(what);
      },
      repair: (host, from) => {
        const { server } = host;
        if (!server || !host.mysqld || !from || from === host) return;
        if (this.#context.divergedData === 'erase') this.#giveUpDataOf(host);
        server.process.deliver(
          () => void Promise.try(() => server.services.check.orderRepair(from.id, false)).catch(() => {}),
        );
      },
      forced: (survivor, lost) => {
        this.#survivor = survivor;
        for (const node of lost) this.#givenUp.add(node);
        this.#givenUp.delete(survivor.id);
      },
      runCopy: () => this.#runCopy(),
      moveAll: (stays) => this.#moveAll(stays),
      endOldHost: () => this.#forgotten?.node.takeOut(),
    };
  }

  #giveUpDataOf(host: Host): void {
    const others = this.#stage.originals().filter((each) => each !== host);
    this.#stage.ledger.keepOnly(others.flatMap((each) => keysInUse(each)));
  }

  async #setUp(): Promise<void> {
    const { members, master } = this.#stage;
    for (const host of members()) host.node.power();
    for (const { id } of members().slice(this.#shape.founders)) {
      const kind = this.#roleOf(id);
      await this.#until(`node ${id} to join`, () => {
        const { server, status } = master() ?? {};
        const now = status?.members?.find(({ node }) => node === id)?.kind;
        const change = {
          change: 'add',
          node: id,
          kind: kind === 'witness' ? kind : 'voter',
          election: 'neutral',
        } as const;
        if (now === 'learner' && kind !== now)
          server?.process.deliver(() => void server.services.changeMember(change, CALL_MS).catch(() => {}));
        return now === kind;
      });
    }
    this.#clientsRest = false;
    await this.#until('the first writes', () => this.#acknowledged >= 15 && this.#illness() === '');
  }

  async #makeMistakes(): Promise<void> {
    const operator = new Mistakes(this.#stage);
    const story = storyOf(this.kernel.seed);
    if (this.#random.chance(2, 3)) await operator.do('snapshot');
    if (story !== undefined) {
      this.#stage.say(story, story);
      await STORIES[story]?.(operator);
    }
    for (let left = story === undefined ? 2 + this.#random.below(5) : this.#random.below(2); left > 0; left -= 1) {
      await this.#pass(this.#random.pick([100, 1_000, 3_000, 6_000]));
      operator.startSome();
      await operator.do(this.#random.pick(MISTAKES));
    }
    await this.#pass(this.#random.pick([1_000, 6_000]));
    operator.mount(this.#stage.members());
    for (const host of this.#stage.members()) {
      if (host.mysqld !== null) host.mysqld.disk.roomBytes = Number.POSITIVE_INFINITY;
      host.start();
    }
    await this.#pass(LEASE.leaseMs);
  }

  /** The disks are back. The operator follows the status until the cluster is healthy. */
  async #recover(): Promise<void> {
    const { ledger, originals, members, master } = this.#stage;
    for (let round = 0; ; round += 1) {
      const [end, before] = [this.kernel.now + SETTLE_MS, this.#acknowledged];
      await this.#pass(MEET_MS);
      const isWell = (): boolean => this.#illness() === '' && this.#acknowledged > before;
      const hasAlarm = (): boolean => statusOf(members()).histories !== undefined;
      while (!isWell() && !hasAlarm() && this.kernel.now < end) await this.#pass(STEP_MS);
      ledger.checkKept(originals());
      if (isWell()) break;
      checkLiveness(round < ROUNDS_MAX, () => `the advice leads to no healthy cluster: ${this.#illness()}`);
      this.#tally.add(hasAlarm() ? 'alarm about histories' : 'other advice');
      if ((await followAdvice(this.#stage)) === 'done') continue;
      this.#stage.say(`a new cluster is needed: ${this.#illness()}`, 'new cluster needed');
      return checkLiveness(this.#stage.hurts > 1, () => `one lost disk has ended the cluster: ${this.#illness()}`);
    }
    this.#clientsRest = true;
    const datas = members().flatMap(({ mysqld }) => (mysqld === null ? [] : [mysqld.disk]));
    await this.#until('the replicas', () =>
      datas.every(({ engine }) => engine.gtidSet.toString() === master()?.status?.view.gtidSet),
    );
    const named = members().flatMap(({ asideData }) => asideData.filter(({ notes }) => notes.has('errant')));
    ledger.checkServed(
      master() as Host,
      named.flatMap(({ engine }) => [...engine.rows.keys()]),
    );
    const rows = datas.map(({ engine }) => [...engine.rows.keys()].sort().join());
    checkTogether(new Set(rows).size === 1, () => 'the healthy nodes have the same GTIDs, but other rows');
    this.#tally.add('healthy in the end');
  }

  /** Returns why the status does not show a healthy cluster, or ''. */
  #illness(): string {
    const status = statusOf(this.#stage.members());
    const isIll =
      status.histories !== undefined ||
      status.master === null ||
      status.nodes.some(({ serving, notes }) => !serving || notes.some(({ about }) => about === 'vote'));
    return isIll
      ? JSON.stringify([
          status.histories,
          status.writesStopped,
          status.nodes.map(({ id, state, reason }) => `${id} ${state} ${reason}`),
        ])
      : '';
  }

  #moveAll(stays: Host | undefined): void {
    const away = (id: NodeId): NodeId => nodeId(id + NEW_PLACES);
    for (const old of this.#stage.members()) {
      old.stop();
      const host = this.#addHost(old.id, { place: away(old.id), configured: away });
      host.put(old.volume);
      host.wasInCluster = old.wasInCluster;
      this.#left.add(old);
      if (old !== stays) old.node.takeOut();
    }
    this.#forgotten = stays;
    stays?.start();
    // The old host goes on voting, so the disk that has moved goes out of date.
    if (stays !== undefined) this.#stage.hurts += 1;
  }

  /** A copy has other addresses, or else the original's names on other hosts. */
  async #runCopy(): Promise<void> {
    const { originals, members } = this.#stage;
    // A copy of a node that is down cannot be told from that node after a move.
    if (this.#hosts.some(isCopy) || this.#illness() !== '' || members().length < originals().length) return;
    const isRenamed = this.#random.chance(2, 3);
    const away = (id: NodeId): NodeId => nodeId(id + COPY_PLACES);
    const copies = members().map((original) => {
      const configured = isRenamed ? away : original.node.site.configured;
      const copy = this.#addHost(original.id, { place: away(original.id), configured });
      copy.put(original.volume);
      return copy;
    });
    const storesOf = (): string =>
      members()
        .map(({ status }) => status?.view.history?.storeId)
        .join();
    const before = storesOf();
    for (const copy of copies) {
      await this.#pass(this.#random.pick([0, 2_500]));
      copy.node.power();
    }
    await this.#pass(7_000);
    checkTogether(
      storesOf() === before,
      () => `the copy has changed the original's stores from ${before} to ${storesOf()}`,
    );
    for (const { place, status } of copies)
      checkTogether(status?.view.history?.trouble === 'copy', () => `host ${place} does not say that it is a copy`);
    this.#tally.add('copy that stood still');
    for (const copy of copies) copy.node.takeOut();
  }

  async #pass(ms: number): Promise<void> {
    const { kernel } = this;
    for (const end = kernel.now + ms; kernel.now < end;) {
      await kernel.runUntil(Math.min(end, kernel.now + STEP_MS));
      this.#look();
      this.#removeLostVoters();
    }
  }

  async #until(what: string, holds: () => boolean): Promise<void> {
    for (const end = this.kernel.now + 30_000; !holds(); await this.#pass(STEP_MS))
      checkLiveness(this.kernel.now < end, () => `waited in vain for ${what}: ${this.#illness()}`);
  }

  #look(): void {
    const { members, originals, ledger, hurts } = this.#stage;
    if (hurts === 0) ledger.checkTwoHosts(originals());
    for (const { id, mysqld } of members())
      this.#chains.checkRows(`the data of node ${id}`, mysqld?.disk.engine.rows.keys() ?? []);
    const { now } = this.kernel;
    const met = members().flatMap((host) => {
      const { server } = host;
      if (server === null) return [];
      if (!this.#upSince.has(server)) this.#upSince.set(server, now);
      const { state } = server.services.replicatedLog;
      const copied = state.members.find(({ address }) => address !== undefined && isPlaceOfCopy(placeOf(address)));
      checkTogether(copied === undefined, () => `node ${host.id} has made the copy of node ${copied?.node} a member`);
      if (state.history.id !== '') this.#foundings.add(state.history.id);
      checkTogether(
        this.#foundings.size <= 1 || !this.#context.remembers,
        () => `node ${host.id} is in a second cluster, although the hosts remember the first`,
      );
      checkTogether(
        !server.services.replicatedLog.history.isCopy || this.#forgotten !== undefined,
        () => `node ${host.id} calls itself a copy, although it has never had an original`,
      );
      return now - (this.#upSince.get(server) as number) >= MEET_MS ? [{ host, server, state }] : [];
    });
    for (const [i, one] of met.entries()) {
      for (const other of met.slice(i + 1).filter(({ state }) => this.#chains.haveParted(one.state, state))) {
        const both = `nodes ${one.host.id} and ${other.host.id} have different histories`;
        const isConnected = one.server.services.replicatedLog
          .peers()
          .some(({ node, connected }) => connected && node === other.host.id);
        checkTogether(!isConnected, () => `${both}, and are connected`);
        checkTogether(statusOf(members()).histories !== undefined, () => `${both}, and the status does not say so`);
      }
    }
  }

  /** force-quorum ends by removing the lost voters. */
  #removeLostVoters(): void {
    const { server, lost = [], status } = this.#survivor ?? {};
    const next = status?.members?.find(({ storeId }) => lost.some((each) => each.storeId === storeId));
    if (!server || next === undefined || !status?.view.agent?.servingWrites) return;
    server.process.deliver(
      () => void server.services.changeMember({ change: 'remove', node: next.node }, CALL_MS).catch(() => {}),
    );
  }
}

const isPlaceOfCopy = (place: number): boolean => place > COPY_PLACES && place <= NEW_PLACES;
const isCopy = ({ place }: Host): boolean => isPlaceOfCopy(place);
