// Offers this node as the next master, in an election or in a switchover.

import { delay } from '../base/async.ts';
import { SILENT_MS_MAX } from '../base/timing.ts';
import { decide, type Observation } from './decide.ts';
import { relate } from './mysqld/mysqld-watch.ts';
import { asUnsafe } from './recovery/recovery.ts';
import { campaignDelayMs } from './roles/campaign-turn.ts';
import { type Preparation, prepare } from './roles/master-setup.ts';
import type { AgentContext } from './shared/context.ts';
import { logRefusal, RPC_MS_MAX } from './shared/log-calls.ts';
import { TakeOver } from './take-over.ts';

export class Campaigns {
  readonly takeOver = new TakeOver();
  readonly #context: AgentContext;
  #campaignedIn = -1;
  #shedAt = Number.NEGATIVE_INFINITY;
  #preparation: Preparation | null = null;

  constructor(context: AgentContext) {
    this.#context = context;
  }

  /** See Observation.campaignedIn. */
  get campaignedIn(): number {
    return this.#campaignedIn;
  }

  /** It is set if the last campaign was an agreement to a switchover. */
  get preparation(): Preparation | null {
    return this.#preparation;
  }

  /** After this, mysqld is not promoted even if the last campaign turns out to be won. */
  withdraw(): void {
    this.#campaignedIn = -1;
  }

  get shedAt(): number {
    return this.#shedAt;
  }

  /**
   * One statement ends all readers and keeps them from returning. A promotion would run it anyway.
   * @throws MysqldUnsafeError without an answer, because the statement could still take effect after a promotion
   */
  async shedReaders(reason: string): Promise<void> {
    const { admin, clock, log, watch } = this.#context;
    this.#context.say(`${reason}: closing the sessions of its readers`);
    log.event('session', 'closing the sessions of readers', { reason });
    this.#shedAt = clock.now();
    await admin.work(['SET GLOBAL offline_mode = ON'], SILENT_MS_MAX).catch(asUnsafe('shed the readers'));
    await watch.probeNow();
  }

  async campaign(epoch: number, signal: AbortSignal, observe: () => Observation): Promise<void> {
    const { clock, log, timeline, watch } = this.#context;
    timeline.closed();
    const waitMs = campaignDelayMs(this.#context.options, this.#context.views.view);
    await delay(clock, waitMs, signal).catch(() => {});
    const now = decide(observe());
    if (now.do !== 'campaign' || now.epoch !== epoch || this.#context.stopping()) return; // Another node was faster.
    this.#campaignedIn = epoch;
    this.#preparation = null;
    timeline.next.mark('caught up');
    log.info('campaigning to become master', { basedOnEpoch: epoch, mysqld: watch.pid });
    const outcome = await this.#context.options.client.campaign(now.gtidExecuted, epoch, RPC_MS_MAX);
    if (!outcome.accepted) this.#campaignedIn = -1;
    logRefusal(log, 'campaign', outcome);
    await this.#context.views.push();
  }

  /** Answers a master that wants to switch over to this node. Agreeing counts as a campaign. */
  answerTakeOver(observation: Observation): void {
    if (!this.takeOver.update(observation, this.#context.clock.now())) return;
    if (this.takeOver.epoch !== 0) {
      this.#campaignedIn = this.takeOver.epoch;
      this.#preparation = prepare(this.#context);
    }
    this.#context.timeline.agreed(
      this.takeOver.epoch !== 0,
      observation.view?.master === this.#context.options.self.id,
    );
    void this.#context.views.push();
  }

  /**
   * During a switchover the master waits for this node's progress, so its news is reported at once. binlogsvr answers
   * with a fresh view. Without one, mysqld seems to be ahead of the log, and this node would not agree.
   */
  get hasUrgentNews(): boolean {
    const { view } = this.#context.views;
    const { probe } = this.#context.watch;
    if (!view?.membership?.takesOver) return false;
    const isKnown =
      probe !== null &&
      probe.gtidExecuted === view.agent?.gtidExecuted &&
      relate(probe.gtidExecuted, view.gtidSet).relation !== 'extra';
    return !isKnown;
  }
}
