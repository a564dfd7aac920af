// Watches the old server that follows the cluster as a way back, and keeps the log for it.

import { PhxError, reasonOf } from '../../../base/errors.ts';
import { countOf } from '../../../base/text/wording.ts';
import { GtidSet } from '../../../mysql/gtid/gtid-set.ts';
import { oldServerFaults, type Setup, setupOf } from '../../../mysqld/old-server-faults.ts';
import { OldServerLag } from '../../../mysqld/old-server-lag.ts';
import { ownSiteOf, type SiteFacts } from '../../../mysqld/site-facts.ts';
import { differenceOf } from '../../../mysqld/site-rules.ts';
import {
  encodeSource,
  type Source,
  sourceIn,
  sourceName,
  WAY_BACK_HOLD,
  wayBackIn,
} from '../../../mysqld/standby-source.ts';
import type { Trouble } from '../../../mysqld/troubles.ts';
import type { WayBack } from '../../../proto/binlogsvr-types.ts';
import { openEpoch, type TaskContext } from '../../shared/context.ts';
import { Interval, type Task, type Work } from '../task.ts';
import { OtherSite } from './other-site.ts';

const ASK_EVERY_MS = 2_000;
const MOVE_HOLD_EVERY_MS = 30_000;
const STORE_MS_MAX = 5_000;
/** After this long without a result, the last one says nothing, and the way back counts as closed. */
const UNEXAMINED_MS_MAX = 30_000;

export class WayBackWatch implements Task {
  readonly #context: TaskContext;
  readonly #server: OtherSite;
  readonly #asking: Interval;
  #moveAt = Number.NEGATIVE_INFINITY;
  readonly #reading: Interval;
  #ownSetup: Setup | null = null;
  #lag = new OldServerLag();
  #report: WayBack | null = null;
  #needsProof = false;
  /** When the last report was made, or else when the watch began. */
  #examinedAt: number;
  /** The last error of this watch since then, or ''. */
  #hindrance = '';

  constructor(context: TaskContext) {
    this.#context = context;
    this.#server = new OtherSite(context);
    this.#asking = new Interval(context.clock, ASK_EVERY_MS);
    this.#reading = new Interval(context.clock, ASK_EVERY_MS);
    this.#examinedAt = context.clock.now();
  }

  get report(): WayBack | null {
    if (this.#watched === null) return null;
    if (this.#context.clock.now() - this.#examinedAt <= UNEXAMINED_MS_MAX) return this.#report;
    const why = this.#hindrance === '' ? '' : `: ${this.#hindrance}`;
    return { fault: `the master has not been able to examine it for ${UNEXAMINED_MS_MAX / 1000} s${why}`, lagMs: 0 };
  }

  get troubles(): readonly Trouble[] {
    const [server, fault = ''] = [this.#watched, this.report?.fault];
    return server === null || fault === ''
      ? []
      : [{ kind: 'wayBackLost', facts: { server: sourceName(server), fault, needsProof: this.#needsProof } }];
  }

  due(): Work | null {
    if (this.#watched === null) {
      this.#server.close();
      if (this.#report !== null) this.#lag = new OldServerLag();
      this.#report = null;
      this.#ownSetup = null;
      this.#examined();
    }
    const server = this.#kept;
    if (server === null || (this.#watched !== null && this.#ownSetup === null)) return null;
    return this.#asking.due(() => this.#noting(this.#attend(server)));
  }

  /** This part uses the local mysqld, so it takes turns with the other tasks. */
  readonly ownSettings: Task = {
    due: () => (this.#watched === null ? null : this.#reading.due(() => this.#noting(this.#readOwnSetup()))),
  };

  #noting(work: Promise<void>): Promise<void> {
    return work.catch((error: unknown) => {
      this.#hindrance = reasonOf(error);
      throw error;
    });
  }

  #examined(): void {
    this.#examinedAt = this.#context.clock.now();
    this.#hindrance = '';
  }

  async #readOwnSetup(): Promise<void> {
    const { admin } = this.#context;
    this.#ownSetup = await setupOf(async (sql) => (await admin.runInBackground([sql], STORE_MS_MAX))[0] ?? []);
  }

  get #kept(): Source | null {
    const { view } = this.#context.views;
    return view === null || openEpoch(this.#context) === 0 ? null : wayBackIn(view);
  }

  /** While the cluster moves back, the old server is its source. */
  get #watched(): Source | null {
    const server = this.#kept;
    return server === null || sourceIn(this.#context.views.view ?? {})?.kind === 'mysql' ? null : server;
  }

  async #attend(server: Source): Promise<void> {
    const { options, views } = this.#context;
    const from = views.view?.sites?.wayBack ?? '';
    const store = async (to: string): Promise<void> => {
      await options.client.keepSiteRecord?.({ name: 'wayBack', from, to }, STORE_MS_MAX);
    };
    const source = sourceIn(views.view ?? {});
    if (source?.kind === 'mysql' && source.demotion === undefined && !source.promoting) {
      // The cluster has moved back.
      const released = await options.client.holdLog?.(
        { name: WAY_BACK_HOLD, gtidSet: '', release: true },
        STORE_MS_MAX,
      );
      if (released?.accepted === false) throw new PhxError('MEMBER_REFUSED', released.reason);
      if (released !== undefined) await store('');
      return;
    }
    const resealed = this.#server.resealed(server);
    if (resealed !== null) await store(resealed);
    else if (this.#watched !== null) await this.#look(server);
  }

  async #look(server: Source): Promise<void> {
    const { clock, views } = this.#context;
    const master = this.#ownSetup;
    if (views.view === null || master === null) return;
    const [own, at] = [ownSiteOf(views.view), clock.now()];
    let facts: SiteFacts | null;
    try {
      facts = await this.#server.ask(server);
    } catch (error) {
      return this.#set({ fault: `it cannot be asked: ${reasonOf(error)}`, lagMs: 0 });
    }
    if (!facts?.master) return;
    const executed = GtidSet.parse(facts.executed);
    const lag = this.#lag.look({ at, logged: own.logged.subtract(own.upkeep), executed, ownLagMs: facts.master.lagMs });
    const [difference = ''] = differenceOf(['the cluster', own.skipped], ['the server', facts]) ?? [];
    const ofSettings = await this.#settingsFault(server, master).catch(
      (error: unknown) => `its settings cannot be compared: ${reasonOf(error)}`,
    );
    const fault = facts.master.fault || ofSettings || difference || lag.fault || (await this.#ownWrites(server, facts));
    this.#set(
      { fault, lagMs: Math.floor(lag.lagMs / 1000) * 1000 },
      !facts.master.fault && (ofSettings || difference) !== '',
    );
    await this.#moveHold(facts);
  }

  /** An applier keeps its settings until it is restarted, and what it has applied with them stays, so the log notes a doubt. */
  async #settingsFault(server: Source, master: Setup): Promise<string> {
    const { options } = this.#context;
    const faults = await oldServerFaults({
      master,
      oldServer: (sql) => this.#server.query(sql),
      isOldServerInUse: false,
      warn: () => {},
    });
    if (faults.length > 0 && server.doubt === undefined) {
      const doubt = 'it has followed with other settings than those of the cluster';
      const change = { name: 'wayBack', from: encodeSource(server), to: encodeSource({ ...server, doubt }) } as const;
      await options.client.keepSiteRecord?.(change, STORE_MS_MAX);
    }
    return faults.map(({ what, todo }) => `${what} (there, ${todo})`).join(', and ');
  }

  /** A hosted service writes to tables of its own all the time. */
  async #ownWrites({ ignoredTables = [] }: Source, { executed }: SiteFacts): Promise<string> {
    const { views } = this.#context;
    const beyond = (gtidSet: string): GtidSet => GtidSet.parse(executed).subtract(GtidSet.parse(gtidSet));
    if (ignoredTables.length > 0 || beyond(views.view?.gtidSet ?? '').isEmpty) return '';
    // The server may read from a node that is ahead of this one.
    const own = beyond((await this.#context.options.client.barrier(STORE_MS_MAX)).gtidSet);
    return own.isEmpty ? '' : `it has ${countOf(own.count(), 'transaction')} that the cluster lacks (${own})`;
  }

  async #moveHold({ executed }: SiteFacts): Promise<void> {
    const { clock, options } = this.#context;
    if (this.#watched === null || clock.now() < this.#moveAt) return;
    this.#moveAt = clock.now() + MOVE_HOLD_EVERY_MS;
    await options.client.holdLog?.({ name: WAY_BACK_HOLD, gtidSet: executed, release: false }, STORE_MS_MAX);
  }

  #set(report: WayBack, needsProof = false): void {
    const { log } = this.#context;
    const { fault } = report;
    const hadFault = (this.#report?.fault ?? '') !== '';
    if (fault !== '' && !hadFault) log.event('mysqld', 'the old server does not follow the cluster', { fault });
    if (fault === '' && hadFault) log.event('mysqld', 'the old server follows the cluster', {});
    this.#report = report;
    this.#needsProof = needsProof;
    this.#examined();
  }
}
