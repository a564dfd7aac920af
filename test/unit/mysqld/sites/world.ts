// What the seeded worlds share: clients, replication, a demotion, the agents' steps, and the promises of I12.

import { Prng } from '../../../../base/prng.ts';
import { GtidSet } from '../../../../mysql/gtid/gtid-set.ts';
import { ownSiteOf, type SiteFacts } from '../../../../mysqld/site-facts.ts';
import { demotionFor, demotionObstacle, nextSiteStep } from '../../../../mysqld/site-rules.ts';
import { encodeSource, type Source } from '../../../../mysqld/standby-source.ts';
import { Server, type Site, type Transaction } from './site.ts';

const STEPS = 2000;

/** It can be suspended or killed at each `yield`. It yields a site when it has decided to change that one's role. */
export type Actor = Generator<Site | undefined, void>;

export class BrokenPromise extends Error {}

export abstract class World {
  swaps = 0;
  protected readonly random: Prng;
  protected sites: readonly Site[] = [];
  /** The acknowledged transactions of clients, except those that an operator has given up. */
  protected readonly writes = new Set<string>();
  protected actors: Actor[] = [];
  protected isCut = false;
  /** Operators promote by force, and a site that takes writes loses its last ones. */
  protected hasDisasters = false;
  /** The statements that each site's last demotion has compared. */
  readonly #proved = new Map<Site, GtidSet>();
  readonly #demotions = new Map<Site, number>();
  #serial = 0;

  constructor(seed: number) {
    this.random = new Prng(seed);
  }

  /** Returns the first broken promise, or ''. */
  run(): string {
    try {
      for (let step = 0; step < STEPS; step += 1) {
        this.resume();
        this.step(this.pick(this.sites), this.random.below(100));
        this.#check();
      }
      return '';
    } catch (error) {
      if (error instanceof BrokenPromise) return error.message;
      throw error;
    }
  }

  protected abstract step(site: Site, dice: number): void;

  protected afterDecision?(site: Site): void;

  #check(): void {
    for (const site of this.sites) {
      if (!site.passedOver.isDisjointFrom(this.writes)) throw new BrokenPromise('a write is hidden');
      if (site.state.sites.demotions > (this.#demotions.get(site) ?? 0)) this.#checkDemotion(site);
    }
    if (this.hasDisasters) return;
    const [writer, other] = this.sites.filter(({ takesWrites }) => takesWrites);
    if (other !== undefined) throw new BrokenPromise('two sites take writes');
    if (writer && !this.writes.values().every((gtid) => writer.has(gtid))) throw new BrokenPromise('a write is lost');
  }

  /** Any replica of a demoted cluster would let a client commit a prepared XA transaction. */
  #checkDemotion(site: Site): void {
    this.#demotions.set(site, site.state.sites.demotions);
    if (site.state.xa.prepared.length > 0) throw new BrokenPromise('a site is demoted with a prepared XA transaction');
    if (site.transactions.some(({ gtid, defines }) => defines && !this.#proved.get(site)?.contains(gtid)))
      throw new BrokenPromise('a site is demoted with DDL that was not compared');
  }

  protected resume(): void {
    if (this.actors.length === 0) return;
    const actor = this.pick(this.actors);
    const { done, value } = actor.next();
    if (done) this.actors = this.actors.filter((each) => each !== actor);
    else if (value !== undefined) this.afterDecision?.(value);
  }

  protected interrupt(): void {
    this.actors = this.actors.filter(() => this.random.below(2) === 0);
  }

  /** The master of a standby commits only upkeep, unless a client resolves an XA transaction there. */
  protected commit(site: Site): void {
    const [prepared] = site.state.xa.prepared;
    const dice = this.random.below(16);
    if (prepared !== undefined && dice < 10) this.acknowledge(site, { xa: { kind: 'commit', xid: prepared.xid } });
    else if (site.takesWrites && dice === 10) this.acknowledge(site, { defines: true });
    else if (site.takesWrites) this.acknowledge(site, dice === 11 ? this.prepare() : {});
    else if (site.source !== null && site.source.demotion === undefined && dice % 4 === 0) site.write({}, true);
  }

  protected prepare(): Omit<Transaction, 'gtid'> {
    return { xa: { kind: 'prepare', xid: `${this.next()}` } };
  }

  protected acknowledge(site: Site, what: Omit<Transaction, 'gtid'>): void {
    const gtid = site.write(what);
    if (gtid !== null) this.writes.add(gtid);
  }

  protected replicate(site: Site): void {
    const { source } = site;
    if (source === null || source.demotion !== undefined || source.promoting || this.isCut) return;
    const from = this.siteOf(source);
    const passedOver = GtidSet.parse(source.passedOver ?? '');
    for (const { gtid } of site.lacking(from, false).filter((each) => passedOver.contains(each.gtid))) {
      site.commit({ gtid }, true);
      site.passedOver.add(gtid);
    }
    for (const each of site.lacking(from, this.random.below(2) === 0).slice(0, 1 + this.random.below(4))) {
      const isEmpty = from.skipped.has(each.gtid) || GtidSet.parse(source.skipped ?? '').contains(each.gtid);
      if (site.commit(isEmpty ? { gtid: each.gtid } : each) && isEmpty) site.skipped.add(each.gtid);
    }
  }

  /** Returns what one of the site's nodes says, or null if none can be reached. */
  protected ask(site: Site, mayLag = true): SiteFacts | null {
    const facts = site.facts(site.source === null ? '' : this.siteOf(site.source).id);
    site.said.push(facts);
    if (this.isCut) return null;
    if (site instanceof Server) return facts;
    if (site.cutOffAt !== null && this.random.below(3) === 0)
      return { ...this.pick(site.said), isCurrent: false, master: null };
    return mayLag && this.random.below(4) === 0 ? this.pick(site.said) : facts;
  }

  protected cutOffNode(site: Site): void {
    site.cutOffAt = site instanceof Server || this.random.below(2) === 0 ? null : site.transactions.length;
  }

  /** Runs `work` while the command has the turn. */
  protected *inTurn(site: Site, work: (operation: string) => Actor): Actor {
    if (site.state.operation.what !== '') return;
    const operation = `turn ${this.next()}`;
    site.setTurn(operation, 'a command');
    yield;
    yield* work(operation);
    if (site.state.operation.id === operation) site.setTurn('', '');
  }

  protected *demote(site: Site, to: Site, operation: string): Actor {
    if (!site.takesWrites) return;
    const [proved, { lastDefinition = '' }] = [site.state.gtidSet, site.state.sites];
    yield;
    // Only the holder of the other site's lease gives the facts of a master.
    const other = this.ask(to, false);
    yield;
    const [own, { epoch, xa }] = [ownSiteOf(site.view), site.state];
    if (other === null || xa.prepared.length > 0 || demotionObstacle(own, other, GtidSet.EMPTY) !== null) return;
    const passedOver = GtidSet.parse(other.executed).subtract(own.logged).toString();
    const demotion = demotionFor(other, this.random.below(3) > 0);
    const source = encodeSource({ ...this.sourceAt(to), demotion, passedOver });
    yield site;
    if (!site.propose({ kind: 'demote', operation, demotions: own.demotions, to: source, epoch, lastDefinition }))
      return;
    this.#proved.set(site, proved);
    yield;
    site.changeMaster();
  }

  protected *agent(site: Site, mayLag = true): Actor {
    const [{ source: from }, source] = [site.state, site.source];
    const other = source && this.ask(this.siteOf(source), mayLag);
    yield;
    if (source === null || other === null || site.state.source !== from) return;
    const [step, { epoch }] = [nextSiteStep(ownSiteOf(site.view), other), site.state];
    const has = [...this.writes].filter((gtid) => site.has(gtid));
    yield 'to' in step && step.to.promoting ? site : undefined;
    if (!('to' in step) || !this.changeSource(site, from, step.to, epoch) || source.demotion === undefined) return;
    this.swaps += 1;
    if (!GtidSet.of(...has).isSubsetOf(GtidSet.parse(other.executed).subtract(GtidSet.parse(other.skipped))))
      throw new BrokenPromise('a site follows one that lacks its writes');
  }

  protected changeSource(site: Site, from: string, to: Source, epoch: number): boolean {
    if (!site.propose({ kind: 'changeSource', from, to: encodeSource(to), epoch })) return false;
    const demoted = this.sites.find(({ source }) => source?.demotion?.heir === site.id);
    if (to.promoting && !this.hasDisasters && demoted?.skippedAsWriter.values().some((gtid) => site.has(gtid)))
      throw new BrokenPromise('a site is promoted with a write that the other has given up');
    return true;
  }

  protected endStandby(site: Site): void {
    if (site.source?.promoting) site.propose({ kind: 'changeSource', from: site.state.source, to: '' });
  }

  protected sourceAt(site: Site): Source {
    const login = { user: '', sealedPassword: `${this.next()}`, sslMode: 'DISABLED', sslCa: '' } as const;
    const kind = site instanceof Server ? 'mysql' : 'phxsql';
    return { kind, addresses: [{ host: '', port: site.index }], ...login, promoting: false };
  }

  protected siteOf({ addresses }: Source): Site {
    return this.sites[addresses[0]?.port ?? 0] as Site;
  }

  protected next(): number {
    this.#serial += 1;
    return this.#serial;
  }

  protected pick<T>(list: readonly T[]): T {
    return list[this.random.below(list.length)] as T;
  }
}
