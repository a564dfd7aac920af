// Watches the source of a standby cluster for a change of roles, and for a change of its history.

import { reasonOf } from '../../../base/errors.ts';
import { diverge, type Lineage } from '../../../base/history/lineage.ts';
import { encodeSourceHistory, ownSiteOf, type SiteFacts, sourceHistoryIn } from '../../../mysqld/site-facts.ts';
import { historyFault, historyToRemember, nextSiteStep, type Obstacle } from '../../../mysqld/site-rules.ts';
import { encodeSource, idOfSource, type Source, sourceIn, sourceName } from '../../../mysqld/standby-source.ts';
import type { Trouble } from '../../../mysqld/troubles.ts';
import type { View } from '../../../proto/binlogsvr-types.ts';
import { openEpoch, type TaskContext } from '../../shared/context.ts';
import { Interval, type Task, type Work } from '../task.ts';
import { OtherSite } from './other-site.ts';

/** Writes pause for about half of this in a swap, until the standby has heard of the demotion. */
const ASK_EVERY_MS = 300;
/** This applies to a source that does not answer, or runs an older release. */
const ASK_AGAIN_MS = 1_000;
const REMEMBER_EVERY_MS = 10_000;
const STORE_MS_MAX = 5_000;

/** It only changes the log. The agent's loop then acts on mysqld (standby/follower.ts), as a later master would. */
export class SiteWatch implements Task {
  readonly #context: TaskContext;
  readonly #site: OtherSite;
  readonly #asking: Interval;
  #rememberAt = Number.NEGATIVE_INFINITY;
  #waits: Obstacle | null = null;
  /** An earlier answer of the source, whose transactions the standby does not have yet. */
  #awaited: SiteFacts | null = null;
  /** The id of the source's history, or '' if the source has not answered the last question. */
  sourceId = '';

  constructor(context: TaskContext) {
    this.#context = context;
    this.#site = new OtherSite(context);
    this.#asking = new Interval(context.clock, ASK_EVERY_MS);
  }

  get troubles(): readonly Trouble[] {
    const source = this.#waits && this.#watched;
    if (source === null || this.#waits === null) return [];
    const [why, remedy] = this.#waits;
    return [
      { kind: 'swapWaits', facts: { site: sourceName(source), isDemoted: Boolean(source.demotion), why, remedy } },
    ];
  }

  due(): Work | null {
    const source = this.#watched;
    if (source !== null) return this.#asking.due(() => this.#look(source));
    this.#site.close();
    this.#waits = null;
    this.sourceId = '';
    return null;
  }

  get #watched(): Source | null {
    const { view } = this.#context.views;
    const source = view === null || openEpoch(this.#context) === 0 ? null : sourceIn(view);
    return source?.kind === 'phxsql' || source?.demotion !== undefined ? source : null;
  }

  async #look(source: Source): Promise<void> {
    const { options, views } = this.#context;
    const asked = views.view?.source ?? '';
    // The follower does this for a cluster that follows.
    const resealed = source.demotion === undefined ? null : this.#site.resealed(source);
    if (resealed !== null) return void (await options.client.keepSource?.(asked, resealed, STORE_MS_MAX));
    const other = await this.#site.ask(source).catch((error: unknown) => {
      const hint = 'Look at `phxsql status` there, which may already take the writes.';
      this.#waits = source.demotion ? [`it cannot be asked whether it is promoted (${reasonOf(error)})`, hint] : null;
      return null;
    });
    this.sourceId = other?.isCurrent ? other.history.id : '';
    if (other === null) return this.#asking.nextIn(ASK_AGAIN_MS);
    const view = other.demotion === null ? views.view : await views.refresh();
    if (view?.source !== asked || !(await this.#hasSameHistory(view, source, other))) return;
    const step = nextSiteStep(ownSiteOf(view), other);
    this.#waits = 'waits' in step ? step.waits : null;
    if ('to' in step) await options.client.keepSource?.(asked, encodeSource(step.to), STORE_MS_MAX, view.epoch);
  }

  /** A standby of a busy source never has the newest transaction, so it waits for those of one earlier answer. */
  #reachedHistory(view: View, other: SiteFacts): Lineage | null {
    if (!other.isCurrent) return null;
    if (this.#awaited === null || diverge(this.#awaited.history, other.history)) this.#awaited = other;
    const history = historyToRemember(ownSiteOf(view), this.#awaited);
    if (history !== null) this.#awaited = null;
    return history;
  }

  async #hasSameHistory(view: View, source: Source, other: SiteFacts): Promise<boolean> {
    const { clock, options } = this.#context;
    if (source.kind !== 'phxsql' || source.demotion !== undefined) return true;
    const known = sourceHistoryIn(view);
    if (known?.fault) return false;
    const fault = known === null ? '' : historyFault(known.history, other);
    const history = fault === '' ? this.#reachedHistory(view, other) : (known?.history ?? null);
    // A source that has gone back looks like a node that lags until it leaves a mark, so the note only moves forward.
    const isNews = history !== null && history.index > (known?.history.index ?? -1) && clock.now() >= this.#rememberAt;
    if (history !== null && (fault !== '' || isNews)) {
      this.#rememberAt = clock.now() + REMEMBER_EVERY_MS;
      const to = encodeSourceHistory({ of: idOfSource(source), history, fault });
      const change = { name: 'sourceHistory', from: view.sites?.sourceHistory ?? '', to } as const;
      await options.client.keepSiteRecord?.(change, STORE_MS_MAX);
    }
    return fault === '';
  }
}
