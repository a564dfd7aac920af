// What the operator of the world `history` does to the disks and the cluster.

import type { Prng } from '../../../base/prng.ts';
import { votersOf } from '../../../binlogsvr/core/state/membership.ts';
import { type Host, type Part, POISON, type Volume } from './host.ts';
import { keysBesideLog, keysInUse, keysOn } from './ledger.ts';
import { CALL_MS, type Stage } from './stage.ts';

export const MISTAKES = [
  'stop',
  'snapshot',
  'roll back',
  'lose',
  'unmount',
  'mount',
  'copy a data directory',
  'move set-aside data back',
  'stop the appliers',
  'force-quorum',
  'repair',
  'remove a member',
  'fill a disk',
  'start a copy',
] as const;
export type Mistake = (typeof MISTAKES)[number];

/** Each story is a sequence that operators really follow, and that random draws would seldom make. */
export const STORIES: Readonly<Record<string, (operator: Mistakes) => Promise<void>>> = {
  'disks that were not mounted': async (operator) => {
    const { members, pass } = operator.stage;
    operator.unmount(members());
    for (const host of members()) {
      await pass(8_000);
      operator.mount([host]);
    }
  },
  'all stores and one data directory are lost': async (operator) => {
    const { members, random } = operator.stage;
    operator.replace([random.pick(members())], 'data');
    operator.replace(members(), 'store');
  },
  'a snapshot returns while a node is down': async (operator) => {
    const { members, master, pass, random } = operator.stage;
    const first = master() ?? (members()[0] as Host);
    const [second, third] = random.chance(1, 2)
      ? members().filter((each) => each !== first)
      : [first, ...members().filter((each) => each !== first)];
    if (second === undefined || third === undefined) return;
    const away = members().filter((each) => each !== second && each !== third);
    third.stop();
    await pass(1_000);
    const old = second.volume;
    await pass(3_000);
    for (const host of away) host.stop();
    operator.replace([second], 'both', () => old);
    third.node.power();
    await pass(9_000);
    for (const host of away) host.node.power();
  },
  'the replicas stop, and the log is at its cap': async (operator) => {
    await operator.do('stop the appliers');
    await operator.stage.pass(14_000);
  },
  'newer data returns to a cluster that was taken back': async (operator) => {
    const { members, master, pass, rest, random } = operator.stage;
    const old = new Map(members().map((host) => [host, host.volume]));
    const others = members().filter((host) => host !== master());
    const one = others.length === 0 ? undefined : random.pick(others);
    // The old master is elected after each boot, so both histories give the same GTIDs to their transactions.
    const boot = async (volumeOf: (host: Host) => Volume | undefined, ms: number): Promise<void> => {
      operator.replace(members(), 'both', volumeOf);
      await pass(1_502);
      for (const { node } of others) node.processes.get('agent')?.freeze(1_500);
      await pass(ms);
    };
    // Renewals of the lease put the newer data far ahead in the log, though it has few transactions more.
    await rest(30_000);
    await boot((host) => host.volume, 3_000);
    const newer = one?.volume;
    await boot((host) => old.get(host), 5_000);
    if (one !== undefined) operator.replace([one], 'data', () => newer);
  },
  'a copy starts beside its original': (operator) => operator.do('start a copy'),
  'hosts that remember their cluster boot without disks': async (operator) => {
    const { members, pass, random } = operator.stage;
    for (const host of members()) host.stop();
    operator.unmount(random.chance(1, 2) ? members() : members().slice(0, 1));
    await pass(8_000);
    for (const host of members()) host.start();
    await pass(5_000);
  },
  'all nodes move, and one comes from an older snapshot': async (operator) => {
    const { members, moveAll, pass, random } = operator.stage;
    // Nodes that have joined a lone founder know only its address, so they would not find each other without it.
    const { id, volume } = random.pick(members().slice(1));
    await pass(3_000);
    moveAll();
    operator.replace(
      members().filter((host) => host.id === id),
      'both',
      () => volume,
    );
    await operator.startInTurn();
    await pass(8_000);
  },
  'all nodes move, and an old host is forgotten': async (operator) => {
    const { members, moveAll, endOldHost, pass, random } = operator.stage;
    moveAll(random.pick(members()));
    await operator.startInTurn();
    await pass(5_000);
    endOldHost();
  },
};

export class Mistakes {
  readonly stage: Stage;
  readonly #random: Prng;
  readonly #snapshots = new Map<number, Volume>();

  constructor(stage: Stage) {
    this.stage = stage;
    this.#random = stage.random;
  }

  async do(mistake: Mistake): Promise<void> {
    const { members, master, pass, say } = this.stage;
    const random = this.#random;
    const some = this.#subset();
    const part = random.pick(['both', 'both', 'store', 'data'] as const);
    const [one, other] = [random.pick(members()), random.pick(members())];
    say(`${mistake}: [${some.map(({ id }) => id)}], ${part}, ${one.id}, ${other.id}`, mistake);
    switch (mistake) {
      case 'stop':
        for (const host of some) host.stop();
        return;
      case 'snapshot':
        for (const host of some) this.#snapshots.set(host.id, host.volume);
        return;
      case 'roll back':
        return this.replace(
          some.filter((host) => this.#snapshots.has(host.id)),
          part,
          (host) => this.#snapshots.get(host.id),
        );
      case 'lose':
        return this.replace(some, part);
      case 'unmount':
        return this.unmount(some);
      case 'mount':
        return this.mount(some);
      case 'copy a data directory':
        if (!one.mysqld || !other.mysqld || one === other) return;
        other.stop();
        this.replace([one], 'data', () => other.volume);
        return other.start();
      case 'move set-aside data back': {
        const data = one.asideData.pop();
        return data && this.replace([one], 'data', () => ({ ...one.volume, data }));
      }
      case 'stop the appliers': {
        const mysqld = master()?.mysqld?.listening;
        return mysqld?.process.deliver(
          () => void mysqld.write({ [`${POISON} ${random.next32()}`]: 'row' }).catch(() => {}),
        );
      }
      case 'force-quorum':
        for (const host of members()) if (host !== one) host.stop();
        await pass(3_000);
        return this.#forceQuorum(one);
      case 'repair':
        return this.stage.repair(one, master());
      case 'remove a member':
        return this.#remove(one);
      case 'fill a disk':
        if (one.mysqld) one.mysqld.disk.roomBytes = random.pick([100, 300, 900]) * 2 ** 20;
        return;
      case 'start a copy':
        return await this.stage.runCopy();
    }
  }

  /** Starts some of the nodes that are stopped. */
  startSome(): void {
    for (const host of this.stage.members()) if (this.#random.chance(2, 3)) host.start();
  }

  async startInTurn(): Promise<void> {
    for (const host of this.stage.members()) {
      await this.stage.pass(this.#random.pick([0, 0, 2_500]));
      host.start();
    }
  }

  /** Destroys that part of these hosts, and starts them with what `volumeOf` gives, or with nothing. */
  replace(hosts: readonly Host[], part: Part, volumeOf: (host: Host) => Volume | undefined = () => undefined): void {
    this.#destroying(hosts, () => {
      for (const host of hosts) host.put(volumeOf(host), part);
    });
  }

  unmount(hosts: readonly Host[]): void {
    this.#destroying(hosts, () => {
      for (const host of hosts.filter(({ unmounted }) => unmounted === null)) {
        host.unmounted = host.volume;
        host.put();
      }
    });
  }

  /** What the node has written meanwhile is hidden under the mount point, which counts as destroyed. */
  mount(hosts: readonly Host[]): void {
    const waiting = hosts.filter(({ unmounted }) => unmounted !== null);
    this.#destroying(waiting, () => {
      for (const host of waiting) {
        host.put(host.unmounted as Volume);
        host.unmounted = null;
      }
    });
  }

  #destroying(hosts: readonly Host[], destroy: () => void): void {
    if (hosts.length === 0) return;
    const { ledger, originals } = this.stage;
    ledger.checkKept(originals());
    for (const host of hosts) host.stop();
    destroy();
    this.stage.hurts += hosts.length;
    // With one host hurt, a store's tail is a copy too, because a majority still knows what it is worth.
    const isMany = this.stage.hurts > 1;
    // A node that waits for its clone purges what a majority has reported to hold, and cannot know that this is gone.
    const copiesOn = (host: Host): readonly string[] =>
      isMany && host.status?.view.needsClone ? keysBesideLog(host) : keysOn(host, isMany);
    ledger.keepOnly(originals().flatMap(copiesOn));
    for (const host of hosts) host.bootSlowly();
  }

  #forceQuorum(survivor: Host): void {
    const members = survivor.server?.services.replicatedLog.state.members ?? [];
    const lost = votersOf(members).filter(({ node }) => node !== survivor.id);
    if (survivor.forceQuorum(lost.map(({ node, storeId }) => ({ node, storeId }))) !== '') return;
    this.stage.hurts += 2;
    this.stage.ledger.keepOnly(keysInUse(survivor));
    this.stage.forced(
      survivor,
      lost.map(({ node }) => node),
    );
  }

  #remove(host: Host): void {
    const server = this.stage.master()?.server;
    if (!server || server === host.server || server.services.replicatedLog.state.members.length <= 3) return;
    this.stage.hurts += 1;
    const change = { change: 'remove', node: host.id } as const;
    server.process.deliver(() => void server.services.changeMember(change, CALL_MS).catch(() => {}));
  }

  #subset(): readonly Host[] {
    const members = this.stage.members();
    const some = members.filter(() => this.#random.chance(1, 2));
    return some.length === 0 ? [this.#random.pick(members)] : some;
  }
}
