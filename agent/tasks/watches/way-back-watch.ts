// Watches the old server that follows the cluster as a way back, and keeps the log for it.

import { reasonOf } from '../../../base/errors.ts';
import { countOf } from '../../../base/text/wording.ts';
import { GtidSet } from '../../../mysql/gtid/gtid-set.ts';
import type { SiteFacts } from '../../../mysqld/site-facts.ts';
import { type Source, sourceIn, sourceName, WAY_BACK_HOLD, wayBackIn } from '../../../mysqld/standby-source.ts';
import type { Trouble } from '../../../mysqld/troubles.ts';
import type { WayBack } from '../../../proto/binlogsvr-types.ts';
import { openEpoch, type TaskContext } from '../../shared/context.ts';
import { Interval, type Task, type Work } from '../task.ts';
import { OtherSite } from './other-site.ts';

const ASK_EVERY_MS = 2_000;
const MOVE_HOLD_EVERY_MS = 30_000;
const STORE_MS_MAX = 5_000;

export class WayBackWatch implements Task {
  readonly #context: TaskContext;
  readonly #server: OtherSite;
  readonly #asking: Interval;
  #moveAt = Number.NEGATIVE_INFINITY;
  #report: WayBack | null = null;

  constructor(context: TaskContext) {
    this.#context = context;
    this.#server = new OtherSite(context);
    this.#asking = new Interval(context.clock, ASK_EVERY_MS);
  }

  get report(): WayBack | null {
    return this.#watched === null ? null : this.#report;
  }

  get troubles(): readonly Trouble[] {
    const [server, fault = ''] = [this.#watched, this.#report?.fault];
    return server === null || fault === ''
      ? []
      : [{ kind: 'wayBackLost', facts: { server: sourceName(server), fault } }];
  }

  due(): Work | null {
    if (this.#watched === null) {
      this.#server.close();
      this.#report = null;
    }
    const server = this.#kept;
    return server === null ? null : this.#asking.due(() => this.#attend(server));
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
      if (released?.accepted) await store('');
      return;
    }
    const resealed = this.#server.resealed(server);
    if (resealed !== null) await store(resealed);
    else if (this.#watched !== null) await this.#look(server);
  }

  async #look(server: Source): Promise<void> {
    let facts: SiteFacts | null;
    try {
      facts = await this.#server.ask(server);
    } catch (error) {
      return this.#set({ fault: `it cannot be asked: ${reasonOf(error)}`, lagMs: 0 });
    }
    if (!facts?.master) return;
    this.#set({ fault: facts.master.fault || (await this.#ownWrites(server, facts)), lagMs: facts.master.lagMs });
    await this.#moveHold(facts);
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

  #set(report: WayBack): void {
    const { log } = this.#context;
    const { fault } = report;
    const hadFault = (this.#report?.fault ?? '') !== '';
    if (fault !== '' && !hadFault) log.event('mysqld', 'the old server does not follow the cluster', { fault });
    if (fault === '' && hadFault) log.event('mysqld', 'the old server follows the cluster', {});
    this.#report = report;
  }
}
