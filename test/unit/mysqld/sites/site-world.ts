// Three clusters that swap their roles, with the real apply rules and decisions, and a seeded schedule of interruptions.

import { GtidSet } from '../../../../mysql/gtid/gtid-set.ts';
import { ownSiteOf } from '../../../../mysqld/site-facts.ts';
import { isHeir, promotionObstacle } from '../../../../mysqld/site-rules.ts';
import { encodeSource } from '../../../../mysqld/standby-source.ts';
import { Site } from './site.ts';
import { type Actor, World } from './world.ts';

/** A node that is cut off may give some of the answers. */
const ASKS = 12;

/**
 * With 'skips', operators give up transactions. A site that has done so can hardly swap again, so those are rare. In a
 * 'chain', the third site begins as the standby of the second, which soon skips one.
 */
export type Mishaps = 'none' | 'skips' | 'chain' | 'disasters';

export class SiteWorld extends World {
  readonly #mishaps: Mishaps;

  constructor(seed: number, mishaps: Mishaps) {
    super(seed);
    this.#mishaps = mishaps;
    this.hasDisasters = mishaps === 'disasters';
    const first = new Site(0, '');
    const second = new Site(1, encodeSource(this.sourceAt(first)));
    this.sites = [first, second, new Site(2, encodeSource(this.sourceAt(mishaps === 'chain' ? second : first)))];
  }

  protected step(site: Site, dice: number): void {
    const to = this.pick(this.sites);
    if (dice < 14) this.resume();
    else if (dice < 15) this.cutOffNode(site);
    else if (dice < 42) this.#replicate(site);
    else if (dice < 56) this.commit(site);
    else if (dice < 72) this.actors.push(this.agent(site));
    else if (dice < 80) this.actors.push(this.inTurn(site, (operation) => this.demote(site, to, operation)));
    else if (dice < 84) this.actors.push(this.#promote(site));
    else if (dice < 87) this.#follow(site, this.#nextSource(site));
    else if (dice < 93) this.endStandby(site);
    else if (dice < 95) site.changeMaster();
    else if (dice < 96) site.setTurn(site.state.operation.id, '');
    else if (dice < 97) this.interrupt();
    else if (dice < 99) this.isCut = this.random.below(4) === 0;
    else if (this.hasDisasters && this.random.below(3) === 0) this.#disaster(site);
    if (this.#mishaps === 'skips' && this.random.below(this.#isHandingOver ? 25 : 800) === 0) this.#skip(to);
    if (this.#mishaps === 'chain' && to.index === 1 && to.skipped.size === 0 && !to.source?.skipped) this.#skip(to);
  }

  protected override afterDecision(site: Site): void {
    if (this.#mishaps === 'skips' && this.random.below(6) === 0) this.#skip(site);
  }

  get #isHandingOver(): boolean {
    return this.sites.some(({ source, state }) => state.sites.nextSource !== '' || source?.demotion !== undefined);
  }

  /** The agent asks the source three times a second, so it has heard of a skip before an operator's next command. */
  #replicate(site: Site): void {
    const skipped = site.skipped.size;
    this.replicate(site);
    for (let asks = 0; site.skipped.size > skipped && asks < ASKS; asks += 1) Array.from(this.agent(site, false));
  }

  /** A cluster without a master gives up what its log has, and a standby what its applier has stopped at. */
  #skip(site: Site): void {
    const { source, state } = site;
    if (source !== null && !source.promoting && this.random.below(2) === 0) {
      const [next] = site.lacking(this.siteOf(source), false);
      if (next === undefined || source.demotion !== undefined || !this.writes.has(next.gtid)) return;
      const skipped = GtidSet.parse(source.skipped ?? '').add(next.gtid);
      this.changeSource(site, state.source, { ...source, skipped: skipped.toString() }, 0);
      return;
    }
    const gtid = site.transactions.findLast((each) => this.writes.has(each.gtid) && site.has(each.gtid))?.gtid;
    if (gtid === undefined) return;
    site.changeMaster(gtid);
    // No other site stands behind one that has the right to write, or is about to pass it on.
    if (source === null || source.promoting || source.demotion !== undefined) this.writes.delete(gtid);
  }

  /** A quiet source of sites that have never swapped is the operator's own risk, like --force. */
  *#promote(site: Site): Actor {
    const [from, source] = [site.state.source, site.source];
    const other = source && this.ask(this.siteOf(source));
    yield;
    const [own, { epoch }] = [ownSiteOf(site.view), site.state];
    if (source === null || other === null || promotionObstacle(own, null) !== null) return;
    const isFirstTime = own.demotions === 0 && other.demotions === 0 && !isHeir(own, other);
    // The command does not ask a MySQL server for its facts, so a demoted cluster cannot rely on them to refuse.
    const isRefused = source.demotion === undefined && promotionObstacle(own, other) !== null;
    if (isFirstTime || isRefused || !GtidSet.parse(other.executed).isSubsetOf(own.logged)) return;
    yield site;
    this.changeSource(site, from, { ...source, promoting: true }, epoch);
  }

  #follow(site: Site, to: Site): void {
    const { source } = site;
    if (source === null || source.promoting || to === site) return;
    const { addresses, sealedPassword } = this.sourceAt(to);
    this.changeSource(site, site.state.source, { ...source, addresses, sealedPassword }, 0);
  }

  /** Operators mostly name the site that takes the writes, or that waits for this one. */
  #nextSource({ id }: Site): Site {
    const right = this.sites.find(({ source }) => source === null || source.demotion?.heir === id);
    return right !== undefined && this.random.below(3) > 0 ? right : this.pick(this.sites);
  }

  #disaster(site: Site): void {
    if (site.source === null) site.forget(1 + this.random.below(3));
    else site.propose({ kind: 'changeSource', from: site.state.source, to: '' });
  }
}
