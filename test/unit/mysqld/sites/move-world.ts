// A cluster that takes over from a MySQL server, keeps it as a way back, and gives the writes back, again and again.

import { GtidSet } from '../../../../mysql/gtid/gtid-set.ts';
import { OldServerLag, STANDSTILL_MS } from '../../../../mysqld/old-server-lag.ts';
import { ownSiteOf } from '../../../../mysqld/site-facts.ts';
import { promotionObstacle, xaObstacle } from '../../../../mysqld/site-rules.ts';
import { encodeSource } from '../../../../mysqld/standby-source.ts';
import { Server, Site } from './site.ts';
import { type Actor, BrokenPromise, World } from './world.ts';

const STEP_MS = 500;
const LOOKS = 12;

export class MoveWorld extends World {
  readonly #server = new Server();
  readonly #cluster = new Site(1, encodeSource(this.sourceAt(this.#server)));
  #readsCutOffNode = false;
  #now = 0;
  #lag = new OldServerLag();
  /** When the watch first found each transaction in the cluster's log. */
  readonly #seenAt = new Map<string, number>();
  #lastGotAt = 0;

  constructor(seed: number) {
    super(seed);
    this.sites = [this.#server, this.#cluster];
  }

  protected step(site: Site, dice: number): void {
    const cluster = this.#cluster;
    this.#now += STEP_MS;
    this.#watch();
    if (dice < 20) this.resume();
    else if (dice < 38) this.replicate(cluster);
    else if (dice < 56) this.#replicateBack();
    else if (dice < 70) this.commit(site);
    else if (dice < 76) this.#useXa();
    else if (dice < 82) this.actors.push(this.agent(cluster));
    else if (dice < 86) this.actors.push(this.inTurn(cluster, (operation) => this.#swap(operation)));
    else if (dice < 90) this.actors.push(this.inTurn(cluster, () => this.#promote()));
    else if (dice < 95) this.#endStandby();
    else if (dice < 96) cluster.changeMaster();
    else if (dice < 97) this.cutOffNode(cluster);
    else if (dice < 98) this.#readsCutOffNode = this.random.below(2) === 0;
    else if (dice < 99) this.isCut = this.random.below(4) === 0;
    else this.#killCommands();
  }

  /** Nothing can keep a client from committing there what the server has got as a replica, but the status then says so. */
  protected override commit(site: Site): void {
    if (site !== this.#server || this.#server.follows === null) super.commit(site);
  }

  #useXa(): void {
    const server = this.#server;
    if (server.openXa === 0) server.openXa = Number(server.takesWrites);
    else {
      server.openXa = 0;
      this.acknowledge(server, this.prepare());
    }
  }

  #killCommands(): void {
    this.actors = [];
    this.#cluster.setTurn('', '');
  }

  #replicateBack(): void {
    const server = this.#server;
    if (server.follows === null || this.isCut) return;
    for (const each of server.lacking(server.follows, this.#readsCutOffNode).slice(0, 1 + this.random.below(4))) {
      server.commit(each);
      this.#lastGotAt = this.#now;
    }
  }

  #endStandby(): void {
    if (!this.#cluster.source?.promoting) return;
    this.endStandby(this.#cluster);
    this.#server.follows = this.#cluster;
    this.#lag = new OldServerLag();
    this.#lastGotAt = this.#now;
  }

  /** The server applies at once what it receives, so it never reports a lag. */
  #watch(): void {
    const [server, at] = [this.#server, this.#now];
    if (server.follows === null || !this.#cluster.takesWrites) return;
    const { logged, upkeep } = ownSiteOf(this.#cluster.view);
    const told = this.#lag.look({ at, logged: logged.subtract(upkeep), executed: server.state.gtidSet, ownLagMs: 0 });
    const lacks = [...this.writes].filter((gtid) => !server.has(gtid));
    for (const gtid of lacks) this.#seenAt.set(gtid, this.#seenAt.get(gtid) ?? at);
    const lagMs = at - Math.min(at, ...lacks.map((gtid) => this.#seenAt.get(gtid) as number));
    const standsStill = Math.min(lagMs, at - this.#lastGotAt) > STANDSTILL_MS;
    if (told.lagMs !== lagMs || (standsStill && told.fault === '')) throw new BrokenPromise('the lag is untrue');
  }

  /** This is `promote --stop-source-writes --keep-source`. */
  *#promote(): Actor {
    const [server, cluster] = [this.#server, this.#cluster];
    const { source } = cluster;
    if (source === null || source.promoting || promotionObstacle(ownSiteOf(cluster.view), null) !== null) return;
    const wasReadOnly = server.isReadOnly;
    server.isReadOnly = true;
    for (let look = 0; look < LOOKS; look += 1) {
      const { openXa } = server;
      yield;
      const executed = server.state.gtidSet;
      yield;
      const { source: from, epoch, xa, gtidSet } = cluster.state;
      if (!executed.isSubsetOf(gtidSet) || xaObstacle(xa.prepared.length, openXa) !== null) continue;
      yield;
      if (this.changeSource(cluster, from, { ...source, promoting: true }, epoch)) return;
    }
    server.isReadOnly = wasReadOnly;
  }

  /** The server has no agent, so the command opens it. */
  *#swap(operation: string): Actor {
    const [server, cluster] = [this.#server, this.#cluster];
    yield* this.demote(cluster, server, operation);
    const { source, logged, upkeep } = ownSiteOf(cluster.view);
    for (let look = 0; source?.demotion !== undefined && look < LOOKS; look += 1) {
      const other = this.ask(server);
      yield;
      if (other === null || !logged.subtract(upkeep).isSubsetOf(GtidSet.parse(other.executed))) continue;
      server.isReadOnly = false;
      server.follows = null;
      return;
    }
  }
}
