// Three sites that swap their roles, with the real apply rules and decisions, and a seeded schedule of interruptions.

import { epochOf, instanceId, nodeId } from '../../../../base/brands.ts';
import { Prng } from '../../../../base/prng.ts';
import { apply, initialState } from '../../../../binlogsvr/state/state-machine.ts';
import type { ReplicatedState } from '../../../../binlogsvr/state/state-types.ts';
import type { LogValue } from '../../../../binlogsvr/state/values.ts';
import { GtidSet } from '../../../../mysql/gtid/gtid-set.ts';
import { ownSiteOf, type SiteFacts, siteFactsOf } from '../../../../mysqld/site-facts.ts';
import { demotionFor, demotionObstacle, isHeir, nextSiteStep, promotionObstacle } from '../../../../mysqld/site-rules.ts';
import { encodeSource, type Source, sourceIn } from '../../../../mysqld/standby-source.ts';
import type { View } from '../../../../proto/binlogsvr-types.ts';

const STEPS = 2000;

/** Whatever runs as a generator can be suspended or killed at each `yield`. */
type Actor = Generator<void, void>;

class Site {
  readonly index: number;
  state: ReplicatedState = initialState();
  /** What its nodes have said in the past. One that lags may still say so. */
  readonly said: SiteFacts[] = [];
  /** The GTIDs that it has as empty transactions. */
  readonly empty = new Set<string>();
  transactions: string[] = [];

  constructor(index: number, source: string) {
    this.index = index;
    const members = [{ node: nodeId(1), storeId: `store ${index}` }];
    this.propose({ kind: 'baseline', node: nodeId(1), gtidSet: '', members, logVersion: 4, source });
    this.changeMaster();
  }

  get source(): Source | null {
    return sourceIn(this.state);
  }

  get view(): View {
    const { source, sites, history, gtidSet } = this.state;
    return { source, sites: { id: history.id, ...sites }, gtidSet: gtidSet.toString() } as View;
  }

  propose(value: LogValue): boolean {
    const { state, applied } = apply(this.state, instanceId(this.state.appliedIndex + 1), value);
    this.state = state;
    return applied.accepted;
  }

  changeMaster(): void {
    const { epoch, appliedIndex: executedUpTo } = this.state;
    this.propose({ kind: 'fence', epoch, basedOnRenewal: 0, by: nodeId(1), release: true });
    this.propose({ kind: 'elect', node: nodeId(1), basedOnEpoch: epochOf(epoch), executedUpTo });
  }

  setTurn(id: string, what: string): void {
    this.propose({ kind: 'setOperation', version: this.state.operation.version, id, what, by: '', since: 0 });
  }

  commit(gtid: string, isUpkeep = false): void {
    const { gtidSet, sites } = this.state;
    const upkeep = isUpkeep ? GtidSet.parse(sites.upkeep).add(gtid).toString() : sites.upkeep;
    this.state = { ...this.state, gtidSet: gtidSet.add(gtid), sites: { ...sites, upkeep } };
    this.transactions.push(gtid);
  }

  forget(count: number): void {
    this.transactions = this.transactions.slice(0, -count);
    this.state = { ...this.state, gtidSet: GtidSet.of(...this.transactions) };
  }
}

/** With `hasDisasters`, operators also promote by force, and a site that takes writes loses its last ones. */
export class SiteWorld {
  swaps = 0;
  readonly #random: Prng;
  readonly #hasDisasters: boolean;
  readonly #sites: readonly Site[];
  readonly #writes = new Set<string>();
  readonly #numbers = new Map<string, number>();
  #actors: Actor[] = [];
  #serial = 0;
  #isCut = false;

  constructor(seed: number, hasDisasters: boolean) {
    this.#random = new Prng(seed);
    this.#hasDisasters = hasDisasters;
    this.#sites = [0, 1, 2].map((index) => new Site(index, index === 0 ? '' : encodeSource(this.#sourceAt(0))));
  }

  /** Returns the first broken promise, or ''. */
  run(): string {
    try {
      for (let step = 0; step < STEPS; step += 1) {
        this.#step(this.#pick(this.#sites));
        this.#check();
      }
      return '';
    } catch (error) {
      if (error instanceof BrokenPromise) return error.message;
      throw error;
    }
  }

  #step(site: Site): void {
    const dice = this.#random.below(100);
    this.#resume();
    if (dice < 15) this.#resume();
    else if (dice < 42) this.#replicate(site);
    else if (dice < 56) this.#commit(site);
    else if (dice < 72) this.#actors.push(this.#agent(site));
    else if (dice < 80) this.#actors.push(this.#demote(site, this.#pick(this.#sites)));
    else if (dice < 84) this.#actors.push(this.#promote(site));
    else if (dice < 87) this.#follow(site, this.#nextSource(site));
    else if (dice < 93) this.#endStandby(site);
    else if (dice < 95) site.changeMaster();
    else if (dice < 96) site.setTurn(site.state.operation.id, '');
    else if (dice < 97) this.#actors = this.#actors.filter(() => this.#random.below(2) === 0);
    else if (dice < 99) this.#isCut = this.#random.below(4) === 0;
    else if (this.#hasDisasters && this.#random.below(3) === 0) this.#disaster(site);
  }

  #check(): void {
    for (const site of this.#sites) {
      if ([...site.empty].some((gtid) => this.#writes.has(gtid))) throw new BrokenPromise('a write is hidden');
    }
    if (this.#hasDisasters) return;
    const writers = this.#sites.filter(({ state }) => state.source === '');
    if (writers.length > 1) throw new BrokenPromise('two sites take writes');
    if (writers.some((site) => this.#lacks(site, [...this.#writes]))) throw new BrokenPromise('a write is lost');
  }

  #lacks(site: Site, gtids: readonly string[]): boolean {
    return gtids.some((gtid) => this.#writes.has(gtid) && !site.state.gtidSet.contains(gtid));
  }

  #resume(): void {
    if (this.#actors.length === 0) return;
    const actor = this.#pick(this.#actors);
    if (actor.next().done) this.#actors = this.#actors.filter((each) => each !== actor);
  }

  /** The master of a standby commits only upkeep. Every master has a new server_uuid. */
  #commit(site: Site): void {
    const { source } = site;
    if (source !== null && (source.demotion !== undefined || this.#random.below(4) > 0)) return;
    const uuid = `${site.index}${String(site.state.epoch).padStart(7, '0')}-0000-0000-0000-000000000000`;
    this.#numbers.set(uuid, (this.#numbers.get(uuid) ?? 0) + 1);
    const gtid = `${uuid}:${this.#numbers.get(uuid)}`;
    site.commit(gtid, source !== null);
    if (source === null) this.#writes.add(gtid);
  }

  #replicate(site: Site): void {
    const { source } = site;
    if (source === null || source.demotion !== undefined || source.promoting || this.#isCut) return;
    const lacking = (gtids: readonly string[]): string[] => gtids.filter((gtid) => !site.state.gtidSet.contains(gtid));
    const passedOver = GtidSet.parse(source.passedOver ?? '');
    for (const gtid of lacking(this.#siteOf(source).transactions).filter((each) => passedOver.contains(each))) {
      site.commit(gtid, true);
      site.empty.add(gtid);
    }
    for (const gtid of lacking(this.#siteOf(source).transactions).slice(0, 1 + this.#random.below(4)))
      site.commit(gtid);
  }

  /** Returns what one of the site's nodes says, or null if none can be reached. */
  #ask(site: Site, mayLag = true): SiteFacts | null {
    const { source, state } = site;
    const history = { ...state.history, index: state.appliedIndex };
    const facts = siteFactsOf({ ...site.view, agent: null }, { history, lastTransaction: 0, isCurrent: true });
    const follows = source === null ? '' : this.#siteOf(source).state.history.id;
    site.said.push({ ...facts, master: source === null ? null : { follows, fault: '', lagMs: 0 } });
    if (this.#isCut) return null;
    return mayLag && this.#random.below(4) === 0 ? this.#pick(site.said) : (site.said.at(-1) as SiteFacts);
  }

  *#demote(site: Site, to: Site): Actor {
    if (site.state.operation.what !== '' || site.source !== null) return;
    const operation = `turn ${this.#next()}`;
    site.setTurn(operation, 'swap');
    yield;
    // Only the holder of the other site's lease gives the facts of a master.
    const other = this.#ask(to, false);
    yield;
    const own = ownSiteOf(site.view);
    if (other !== null && demotionObstacle(own, other, GtidSet.EMPTY) === null) {
      const passedOver = GtidSet.parse(other.executed).subtract(own.logged).toString();
      const demotion = demotionFor(other, this.#random.below(3) > 0);
      const source = encodeSource({ ...this.#sourceAt(to.index), demotion, passedOver });
      yield;
      const isAccepted = site.propose({ kind: 'demote', operation, demotions: own.demotions, to: source });
      yield;
      if (isAccepted) site.changeMaster();
    }
    if (site.state.operation.id === operation) site.setTurn('', '');
  }

  *#agent(site: Site): Actor {
    const [from, source] = [site.state.source, site.source];
    const other = source && this.#ask(this.#siteOf(source));
    yield;
    if (source === null || other === null || site.state.source !== from) return;
    const step = nextSiteStep(ownSiteOf(site.view), other);
    const has = [...site.transactions];
    yield;
    if (!('to' in step) || !site.propose({ kind: 'changeSource', from, to: encodeSource(step.to) })) return;
    if (source.demotion === undefined) return;
    this.swaps += 1;
    if (!GtidSet.of(...has.filter((gtid) => this.#writes.has(gtid))).isSubsetOf(GtidSet.parse(other.executed)))
      throw new BrokenPromise('a site follows one that lacks its writes');
  }

  /** A quiet source of sites that have never swapped is the operator's own risk, like --force. */
  *#promote(site: Site): Actor {
    const [from, source] = [site.state.source, site.source];
    const other = source && this.#ask(this.#siteOf(source));
    yield;
    const own = ownSiteOf(site.view);
    if (source === null || other === null || promotionObstacle(own, null) !== null) return;
    const isFirstTime = own.demotions === 0 && other.demotions === 0 && !isHeir(own, other);
    // The command does not ask a MySQL server for its facts, so a demoted cluster cannot rely on them to refuse.
    const isRefused = source.demotion === undefined && promotionObstacle(own, other) !== null;
    if (isFirstTime || isRefused || !GtidSet.parse(other.executed).isSubsetOf(own.logged)) return;
    yield;
    site.propose({ kind: 'changeSource', from, to: encodeSource({ ...source, promoting: true }) });
  }

  #follow(site: Site, to: Site): void {
    const { source } = site;
    if (source === null || source.promoting || to === site) return;
    const { addresses, sealedPassword } = this.#sourceAt(to.index);
    const changed = encodeSource({ ...source, addresses, sealedPassword });
    site.propose({ kind: 'changeSource', from: site.state.source, to: changed });
  }

  /** Operators mostly name the site that takes the writes, or that waits for this one. */
  #nextSource({ state }: Site): Site {
    const right = this.#sites.find(({ source }) => source === null || source.demotion?.heir === state.history.id);
    return right !== undefined && this.#random.below(3) > 0 ? right : this.#pick(this.#sites);
  }

  #endStandby(site: Site): void {
    if (site.source?.promoting) site.propose({ kind: 'changeSource', from: site.state.source, to: '' });
  }

  #disaster(site: Site): void {
    if (site.source === null) site.forget(1 + this.#random.below(3));
    else site.propose({ kind: 'changeSource', from: site.state.source, to: '' });
  }

  #sourceAt(port: number): Source {
    const login = { user: '', sealedPassword: `${this.#next()}`, sslMode: 'DISABLED', sslCa: '' } as const;
    return { kind: 'phxsql', addresses: [{ host: '', port }], ...login, promoting: false };
  }

  #siteOf({ addresses }: Source): Site {
    return this.#sites[addresses[0]?.port ?? 0] as Site;
  }

  #next(): number {
    this.#serial += 1;
    return this.#serial;
  }

  #pick<T>(list: readonly T[]): T {
    return list[this.#random.below(list.length)] as T;
  }
}

class BrokenPromise extends Error {}
