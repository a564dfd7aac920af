// The agent's main loop. It observes mysqld and the log, decides the next step, and performs it.

import { delay } from '../base/async.ts';
import type { MonoMs } from '../base/brands.ts';
import { adviceOf, PhxError, reasonOf } from '../base/errors.ts';
import { InvariantError, unreachable } from '../base/invariant.ts';
import type { Clock, Logger } from '../base/ports.ts';
import { describeExit, type MysqldExit } from '../mysqld/mysqld-host.ts';
import type { AgentReport, AgentRole } from '../proto/binlogsvr-types.ts';
import { ApplierCrashes } from './applier/applier-crashes.ts';
import { ApplierStop } from './applier/applier-stop.ts';
import { ReplicaRepair } from './applier/replica-repair.ts';
import { type Action, decide, type Observation } from './decide.ts';
import { DamageWatch } from './health/damage-watch.ts';
import { DiskProbe } from './health/disk-probe.ts';
import { healthOf } from './health/health.ts';
import { Slowdown } from './health/slowdown.ts';
import { SuspendDetector } from './health/suspend-detector.ts';
import { LoopTimer, retryMs } from './loop-timer.ts';
import { MysqldWatch, relate } from './mysqld/mysqld-watch.ts';
import { DamagedData } from './recovery/damaged-data.ts';
import type { Recloner } from './recovery/reclone.ts';
import { becomeReplica, EndedAtStart, openForReads, recover, takeOffline } from './recovery/recovery.ts';
import { ReportedGtids } from './recovery/reported-gtids.ts';
import { hasNewSkips } from './recovery/skips.ts';
import { RepairOrders } from './repair-orders.ts';
import { composeReport, sameExposure } from './report.ts';
import { campaignDelayMs, campaignTurn } from './roles/campaign-turn.ts';
import { closeReaders, demote } from './roles/demotion.ts';
import { keepsBinlogFile } from './roles/detach.ts';
import { resumeEvents, stopEvents } from './roles/event-pause.ts';
import { LeaseKeeper } from './roles/lease-keeper.ts';
import { type Preparation, prepare } from './roles/master-setup.ts';
import { GivenUp, promote, resume } from './roles/promotion.ts';
import { move } from './roles/roles.ts';
import { stopMysqld } from './roles/shutdown.ts';
import { switchOver } from './roles/switchover.ts';
import { ALERT_BEAT_MS } from './shared/beat.ts';
import {
  type Agent,
  type AgentContext,
  type AgentOptions,
  type Exposure,
  isPaused,
  storeSetOf,
} from './shared/context.ts';
import { MysqldUnsafeError, NeedsRepairError, type Remedy, RetryLaterError } from './shared/errors.ts';
import { isSteady } from './shared/steady.ts';
import { Timeline } from './shared/timeline.ts';
import { ViewKeeper } from './shared/view-keeper.ts';
import { StallWatch } from './stalls/stall-watch.ts';
import { SourceFollower } from './standby/follower.ts';
import { TakeOver } from './take-over.ts';
import { TaskRunner } from './tasks/task-runner.ts';
import { watchMode } from './watch-mode.ts';

/** Measures how long a condition has been true. The caller checks it periodically. */
class ConditionTimer {
  readonly #clock: Clock;
  #since: number | null = null;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Returns milliseconds, or 0 if the condition is false. */
  update(isSo: boolean): number {
    const now = this.#clock.now();
    this.#since = isSo ? (this.#since ?? now) : null;
    return this.#since === null ? 0 : now - this.#since;
  }
}

/** Logs a refusal by the log, which is an answer and not a failure. @throws RetryLaterError if a retry may succeed */
export function heed(
  log: Logger,
  what: string,
  outcome: Readonly<{ accepted: boolean; code: string; reason: string }>,
): void {
  if (outcome.accepted) return;
  log.info(`${what} refused`, { code: outcome.code, reason: outcome.reason });
  if (outcome.code !== 'WRONG_EPOCH' && outcome.code !== 'NOT_EXECUTED')
    throw new RetryLaterError(`${what}: ${outcome.reason}`);
}

/** An action's effect takes a moment to reach the view. Deciding again at once would only repeat the action. */
const SETTLE_MS = 10;
const RPC_MS_MAX = 5_000;
const STOP_ACTION_MS_MAX = 15_000;

/**
 * Starts the agent, which manages the node's mysqld.
 *
 *      views (subscription, reports) ─┐                                  ┌─► recovery           (recovery.ts)
 *      probes (mysqld-watch) ─────────┼─► observe ─► decide ─► perform ──┼─► campaign, fence, release, baseline
 *      exits (mysqld-server) ─────────┘      ▲     (pure)    one at a    ├─► promotion, demotion
 *                                            └─────────────── time ──────┘
 *      beside it: the lease keeper renews while this node is master, the view keeper reports
 */
export async function startAgent(options: AgentOptions): Promise<Agent> {
  const runner = new AgentRunner(options);
  await runner.adopt();
  runner.start();
  return runner;
}

class AgentRunner implements Agent {
  readonly #options: AgentOptions;
  readonly #context: AgentContext;
  readonly #keeper: LeaseKeeper;
  readonly #disk: DiskProbe;
  readonly #stalls: StallWatch | null;
  readonly #suspend: SuspendDetector;
  readonly #slowdown: Slowdown | null;
  readonly #rest: LoopTimer;
  readonly #takeOver = new TakeOver();
  readonly #incarnation: number;
  readonly #index: number;
  readonly #orders: RepairOrders | null;
  readonly #recloner: Recloner | null;
  readonly #damageWatch: DamageWatch;
  readonly #damagedData: DamagedData;
  readonly #tasks: TaskRunner;
  readonly #applierStop: ApplierStop;
  readonly #follower: SourceFollower;
  readonly #repair = new ReplicaRepair();
  readonly #crashes = new ApplierCrashes();
  #role: AgentRole = 'stopped';
  #reason = 'starts';
  #exposure: Exposure = { servingWrites: false, attachEpoch: 0, reachable: true };
  #failure = '';
  /** Why mysqld did not start last time. The status keeps showing it during the next attempt. */
  #startFailure = '';
  #remedy: Remedy = 'person';
  #masterEpoch = 0;
  /** Until then a proxy may take this node for the master. */
  #trustedUntil: number;
  #campaignedIn = -1;
  /** Set if that campaign was an agreement to a switchover. */
  #preparation: Preparation | null = null;
  /** The last switchover order, and the reason if it was undone. */
  #lastSwitchover = { id: 0, undone: '' };
  #eventsAreStopped = false;
  #attachedAt: MonoMs;
  readonly #emptyLog: ConditionTimer;
  readonly #wanted: ConditionTimer;
  readonly #reported = new ReportedGtids();
  /** What SET PERSIST left behind in the datadir. */
  #ignored = '';
  /** While this is set, nothing is reported: the agent is still examining a mysqld that outlived the last agent. */
  #adopting = false;
  #stopping = false;
  #running: Promise<void> = Promise.resolve();
  #action = new AbortController();
  #failures = 0;
  #stopExits: () => void = () => {};

  constructor(options: AgentOptions) {
    const { clock, log, client, lease, server } = options;
    const { admin } = server;
    this.#options = options;
    this.#rest = new LoopTimer(clock);
    this.#emptyLog = new ConditionTimer(clock);
    this.#wanted = new ConditionTimer(clock);
    this.#slowdown = options.waitedMs === undefined ? null : new Slowdown(clock, options.waitedMs);
    // A deposed master is closed or killed within the usual time, however slow its host is.
    admin.allowFor?.(() => (this.#role === 'demoting' ? 1 : (this.#slowdown?.factor ?? 1)));
    const watch = new MysqldWatch({ admin, clock, log, changed: () => this.#onProbe() });
    const views = new ViewKeeper({
      client,
      clock,
      log,
      report: () => (this.#adopting ? null : this.report()),
      isSteady: () => isSteady(this.#context),
      changed: (turn) => this.#onView(turn),
    });
    this.#context = {
      options,
      server,
      admin,
      watch,
      views,
      timeline: new Timeline(clock, log, options.durations),
      clock,
      log,
      role: () => this.#role,
      stopping: () => this.#stopping,
      become: (role, reason) => this.#become(role, reason),
      say: (reason) => this.#say(reason),
      expose: (exposure) => this.#expose(exposure),
    };
    this.#tasks = new TaskRunner(this.#context);
    this.#applierStop = new ApplierStop(log);
    this.#follower = new SourceFollower(this.#context);
    this.#disk = new DiskProbe(
      () => server.probeDisk(),
      clock,
      () => server.diskWrites(),
    );
    const [slowdown, { stalls }] = [this.#slowdown, options];
    this.#stalls = stalls && slowdown ? new StallWatch(this.#context, this.#disk, slowdown, stalls) : null;
    this.#suspend = new SuspendDetector(clock);
    this.#keeper = new LeaseKeeper({
      client,
      clock,
      log,
      lease,
      health: () => healthOf(watch, this.#disk, views.view),
      lost: (epoch, reason) => this.#onLost(epoch, reason),
    });
    this.#orders = options.reclone === undefined ? null : new RepairOrders(this.#context, options.reclone);
    this.#recloner = this.#orders?.recloner ?? null;
    this.#damageWatch = new DamageWatch(this.#context);
    this.#damagedData = new DamagedData(this.#context, this.#recloner);
    this.#incarnation = clock.wall();
    this.#index = campaignTurn(options, null);
    this.#attachedAt = clock.now();
    this.#trustedUntil = clock.now() + lease.takeoverMs;
    this.#stopExits = server.processes.onExit((exit) => this.#onExit(exit));
  }

  /** Starts watching a mysqld that is already running. decide() later says whether it may keep running. */
  async adopt(): Promise<void> {
    const { server, watch, log } = this.#context;
    try {
      await this.#recloner?.load();
      await server.skipped.load();
      await this.#damageWatch.load();
    } catch (error) {
      this.#failure = reasonOf(error);
      this.#become('failed', this.#failure);
    }
    const found = server.processes.current();
    if (found === null) return;
    const ours = await server.processes.isOurs(found.pid);
    const openedFor = ours ? await server.openedFor(found.pid) : 0;
    const unsynced = await server.binlog.isUnsynced();
    if (server.processes.current()?.pid !== found.pid) return; // It ended in the meantime.
    this.#ignored = await server.ignoredSettings();
    log.info('found a running mysqld', { mysqld: found.pid, ours, openedFor });
    watch.begin(found.pid, openedFor);
    watch.setUnsynced(unsynced);
    if (ours) this.#adopting = true;
    else watch.condemn();
  }

  start(): void {
    this.#context.views.start();
    this.#running = this.#run();
  }

  role(): AgentRole {
    return this.#role;
  }

  report(): AgentReport {
    const copyBase = this.#recloner?.base ?? '';
    const { watch, clock } = this.#context;
    if (copyBase !== '') this.#reported.forget();
    const settings = this.#options.settings?.();
    return composeReport(this.#context, {
      reason: this.#shownReason(),
      gtidExecuted: this.#reported.report(watch.probe?.gtidExecuted, watch.unsynced, clock.now()),
      epoch: this.#masterEpoch,
      exposure: this.#exposure,
      ignored: this.#ignored,
      incarnation: this.#incarnation,
      takesOver: this.#takeOver.epoch,
      attachesAtTransfer: this.#takeOver.epoch !== 0 && keepsBinlogFile(this.#context),
      takeOverObjection: this.#takeOver.objection,
      undoneId: this.#lastSwitchover.undone === '' ? 0 : this.#lastSwitchover.id,
      undoneReason: this.#lastSwitchover.undone,
      turns: this.#context.timeline.accounts,
      mysqlVersion: this.#recloner?.mysqlVersion ?? '',
      cloneBase: copyBase,
      reclone: this.#orders?.report ?? null,
      damage: copyBase === '' ? this.#damageWatch.damage : [],
      damageKept: this.#damagedData.refusal,
      warnings: [
        ...this.#crashes.warnings,
        ...this.#follower.warnings,
        ...this.#tasks.housekeeping.warnings,
        ...(settings?.warnings ?? []),
      ],
      settings: settings?.report ?? null,
      following: this.#follower.report,
      ...this.#tasks.housekeeping.findings,
      applierError: this.#applierStop.error,
      repairs: this.#repair.request,
      skipped: this.#context.server.skipped.gtids,
      stopping: this.#stopping,
      slow: (this.#slowdown?.factor ?? 1) > 1 || this.#keeper.unhealthy?.isSlow === true,
      readersWait: this.#tasks.batchedApply.readersWait,
    });
  }

  #shownReason(): string {
    const failure = this.#startFailure;
    if (failure === '' || this.#role !== 'recovering' || this.#reason === failure) return this.#reason;
    return `${this.#reason}; last time, ${failure}`;
  }

  async shutdown(): Promise<void> {
    const { log } = this.#context;
    if (this.#stopping) return await this.#running;
    const epoch = this.#role === 'master' || this.#role === 'promoting' ? this.#masterEpoch : 0;
    log.info('stopping', { role: this.#role, epoch });
    await this.#endLoop();
    this.#running = (async () => {
      try {
        await stopMysqld(this.#context, this.#role === 'master' || this.#role === 'promoting' ? epoch : 0);
        this.#become('stopped', 'stopped by the operator');
        // binlogsvr may outlive this agent, and shows its last report until the next agent has started.
        await Promise.all([this.#expose({ servingWrites: false, attachEpoch: 0 }), this.#context.views.push()]);
      } finally {
        this.#close();
      }
    })();
    await this.#running;
  }

  async abandon(): Promise<void> {
    await this.#endLoop();
    this.#close();
  }

  async #endLoop(): Promise<void> {
    this.#stopping = true;
    this.#action.abort();
    this.#rest.wake(true);
    // An action that hangs on mysqld has its own deadlines, but one that starts mysqld has none.
    const timer = new AbortController();
    await Promise.race([this.#running, delay(this.#options.clock, STOP_ACTION_MS_MAX, timer.signal).catch(() => {})]);
    timer.abort();
  }

  #close(): void {
    this.#keeper.drop();
    this.#disk.stop();
    this.#stalls?.stop();
    this.#slowdown?.stop();
    this.#stopExits();
    this.#context.watch.close();
    this.#context.views.close();
  }

  async #run(): Promise<void> {
    while (!this.#stopping) {
      const observation = this.#observe();
      this.#answerTakeOver(observation);
      const action = decide(observation);
      if (action.do === 'wait') {
        this.#say(action.reason);
        await (this.#maySleep() ? this.#rest.sleepWhile(() => this.#maySleep()) : this.#rest.sleep(ALERT_BEAT_MS));
        continue;
      }
      this.#adopting = false;
      this.#action = new AbortController();
      try {
        await this.#perform(action);
        this.#failures = 0;
        this.#startFailure = '';
        await this.#rest.sleep(SETTLE_MS);
      } catch (error) {
        if (error instanceof InvariantError) throw error;
        const told = error instanceof EndedAtStart && (await this.#recloner?.startFailed(this.#context, error));
        this.#startFailure = error instanceof EndedAtStart && !this.#stopping ? adviceOf(told || error) : '';
        await this.#onFailure(action, told || error);
      }
    }
  }

  /** True if only a probe or a view can change the decision, and the passing of time cannot. */
  #maySleep(): boolean {
    return isSteady(this.#context) && this.#keeper.unhealthy === null && !this.#suspend.update();
  }

  #observe(): Observation {
    const { views, watch, clock } = this.#context;
    const { view } = views;
    const now = clock.now();
    const mysqld = watch.facts(view === null ? null : storeSetOf(this.#options, view), views.asOf, view?.xa);
    watch.tune(watchMode(this.#role, view, this.#masterEpoch, views.calm));
    return {
      slowdown: this.#slowdown?.factor ?? 1,
      diskPendingMs: this.#disk.pendingMs,
      paused: isPaused(this.#context),
      self: this.#options.self.id,
      logReplicaUpdates: this.#options.logReplicaUpdates === true,
      role: this.#role,
      view,
      mysqld,
      campaignedIn: this.#campaignedIn,
      masterEpoch: this.#masterEpoch,
      lastSwitchoverId: this.#lastSwitchover.id,
      eventsAreStopped: this.#eventsAreStopped,
      unhealthy: this.#keeper.unhealthy,
      unanswered: this.#keeper.unanswered,
      suspended: this.#suspend.update(),
      failure: this.#failure,
      remedy: this.#remedy,
      blockedAt: this.#applierStop.blockedAt,
      mayRepairRows: this.#repair.mayHelp(watch.channel),
      applierNeedsRestart: this.#tasks.housekeeping.applier.needsRestart,
      newSkips: hasNewSkips(this.#context),
      replacesDamaged: this.#damagedData.isDue,
      followerIsDue: this.#follower.isDue,
      repair: this.#orders?.newOrder(view) ?? null,
      ...(this.#recloner === null ? {} : { reclone: this.#recloner.facts(now) }),
      trustedMs: Math.max(0, this.#trustedUntil - now),
      attachedMs: now - this.#attachedAt,
      emptyLogMs: this.#emptyLog.update(view !== null && !view.baseline && this.#role === 'replica'),
      wantedMs: this.#wanted.update(view?.baseline === true && (!view.open || (view.membership?.takesOver ?? 0) !== 0)),
      turn: campaignTurn(this.#options, view),
      bootstrapSet: this.#options.bootstrapSet ?? '',
      index: this.#index,
      lease: this.#options.lease,
    };
  }

  async #perform(action: Exclude<Action, { do: 'wait' }>): Promise<void> {
    const context = this.#context;
    const { client, log } = this.#options;
    log.debug('acts', action);
    switch (action.do) {
      case 'recover':
        log.event('recovery', 'recovering', { role: this.#role, reason: action.reason });
        if (this.#role === 'master')
          context.timeline.trouble(Math.max(context.watch.silentMs, this.#keeper.unhealthy?.sinceMs ?? 0));
        this.#leave();
        await recover(context, action.reason, action.suspects, action.logsReplicated);
        this.#ignored = await context.server.ignoredSettings();
        return;
      case 'becomeReplica':
        await this.#damageWatch.settling();
        if (await this.#replacesCrashingData()) return;
        this.#applierStop.setPermanent(false);
        await becomeReplica(context, action.reason);
        await this.#recloner?.settled(context);
        this.#attachedAt = context.clock.now();
        return;
      case 'openForReads':
        return await openForReads(context);
      case 'closeReaders':
        return await closeReaders(context, action.reason);
      case 'retire':
        log.event('mysqld', 'ends mysqld for good', { reason: action.reason });
        await stopMysqld(context, 0);
        this.#leave();
        return this.#become('stopped', action.reason);
      case 'baseline':
        return heed(log, 'bootstrap', await client.baseline(action.gtidSet, RPC_MS_MAX, this.#options.bootstrapSource));
      case 'fence':
        context.timeline.next.mark('expired');
        log.info('fencing', { epoch: action.epoch, reason: action.reason });
        return heed(log, 'fence', await client.fence(action.epoch, false, RPC_MS_MAX));
      case 'release':
        this.#campaignedIn = -1; // Whatever the outcome, binlogsvr no longer claims a lease for that epoch.
        log.info('releasing', { epoch: action.epoch, reason: action.reason });
        return heed(log, 'release', await client.fence(action.epoch, true, RPC_MS_MAX));
      case 'campaign':
        return await this.#campaign(action.epoch);
      case 'promote':
        this.#enter(action.epoch);
        context.timeline.next.mark('elected');
        this.#become('promoting', 'elected master');
        return await promote(context, action.epoch, action.gtidSet, this.#action.signal, this.#preparation);
      case 'resume':
        this.#enter(action.epoch);
        log.info('continuing as master', { epoch: action.epoch, mysqld: context.watch.pid });
        if (context.watch.probe?.offlineMode === true)
          this.#say('finishing the promotion that the previous agent began');
        this.#become('master', 'master');
        await this.#expose({ attachEpoch: action.epoch });
        return await resume(context, action.epoch, this.#action.signal);
      case 'followSource':
        return await this.#follower.step(this.#action.signal);
      case 'demote':
        this.#suspend.forget();
        await demote(context, action.epoch, action.release, action.reason);
        return this.#leave();
      case 'stopEvents':
        this.#eventsAreStopped = true; // A statement that times out may still take effect.
        return await stopEvents(context);
      case 'resumeEvents':
        await resumeEvents(context);
        this.#eventsAreStopped = false;
        return;
      case 'switchOver': {
        this.#lastSwitchover = { id: action.id, undone: '' }; // Whatever the outcome, the order is not run twice.
        this.#lastSwitchover = { id: action.id, undone: await switchOver(context, action, this.#eventsAreStopped) };
        if (this.#lastSwitchover.undone === '') this.#leave();
        return await context.views.push();
      }
      case 'takeOrder':
        this.#leave();
        return await this.#orders?.carryOut(action.order);
      case 'reclone':
        this.#leave();
        this.#startFailure = '';
        return await this.#recloner?.run(
          context,
          action.kind,
          action.reason,
          this.#applierStop.blockedAt || this.#crashes.blockedAt,
        );
      case 'replaceDamaged':
        return await this.#damagedData.replace();
      case 'restartApplier':
        return await this.#tasks.housekeeping.applier.restart();
      case 'repairRows':
        if (await this.#repair.tryNext(context)) await this.#perform({ do: 'becomeReplica', reason: action.reason });
        return;
      case 'fail':
        this.#applierStop.setPermanent(true);
        throw new NeedsRepairError(action.reason, action.remedy);
      default:
        return unreachable(action);
    }
  }

  /** Returns true if a re-clone has begun, so that mysqld is not attached to the log again. */
  async #replacesCrashingData(): Promise<boolean> {
    const { watch, views } = this.#context;
    if (watch.pid === null || watch.probe === null || views.view === null) return false;
    if (!this.#crashes.attaching(watch.pid, watch.probe.gtidExecuted, views.view.gtidSet)) return false;
    const { reason, blockedAt } = this.#crashes;
    if (reason === '' || this.#recloner === null) return false;
    const refusal = await this.#recloner.replaceCrashing(this.#context, reason, blockedAt);
    this.#crashes.noteRefusal(refusal);
    return refusal === '';
  }

  /** Answers a master that wants to switch over to this node. Agreeing counts as a campaign. */
  #answerTakeOver(observation: Observation): void {
    if (!this.#takeOver.update(observation, this.#context.clock.now())) return;
    if (this.#takeOver.epoch !== 0) {
      this.#campaignedIn = this.#takeOver.epoch;
      this.#preparation = prepare(this.#context);
    }
    this.#context.timeline.agreed(this.#takeOver.epoch !== 0, observation.view?.master === this.#options.self.id);
    void this.#context.views.push();
  }

  #onProbe(): void {
    const { probe, channel } = this.#context.watch;
    if (probe !== null) this.#applierStop.update(probe, channel);
    if (probe !== null) this.#crashes.sawExecuted(probe.gtidExecuted);
    if (probe !== null) this.#damageWatch.probed();
    if (!this.#stopping) this.#tasks.update();
    if (!this.#stopping) this.#recloner?.watchReplay(this.#context);
    this.#stalls?.probed();
    this.#context.views.probed();
    this.#rest.wake();
    // During a switchover the master waits for this node's progress, so its news is reported at once. binlogsvr
    // answers with a fresh view. Without one, mysqld seems to be ahead of the log, and this node would not agree.
    const { views } = this.#context;
    const { view } = views;
    if (!view?.membership?.takesOver) return;
    const isKnown =
      probe !== null &&
      probe.gtidExecuted === view.agent?.gtidExecuted &&
      relate(probe.gtidExecuted, view.gtidSet).relation !== 'extra';
    if (!isKnown) void views.push().then(() => this.#rest.wake());
  }

  async #campaign(epoch: number): Promise<void> {
    const { clock, log, timeline, watch } = this.#context;
    timeline.closed();
    const waitMs = campaignDelayMs(this.#options, this.#context.views.view);
    await delay(clock, waitMs, this.#action.signal).catch(() => {});
    const now = decide(this.#observe());
    if (now.do !== 'campaign' || now.epoch !== epoch || this.#stopping) return; // Another node was faster.
    this.#campaignedIn = epoch;
    this.#preparation = null;
    timeline.next.mark('caught up');
    log.info('campaigning to become master', { basedOnEpoch: epoch, mysqld: watch.pid });
    const outcome = await this.#options.client.campaign(now.gtidExecuted, epoch, RPC_MS_MAX);
    if (!outcome.accepted) this.#campaignedIn = -1;
    heed(log, 'campaign', outcome);
    await this.#context.views.push();
  }

  /** Starts holding the lease. */
  #enter(epoch: number): void {
    this.#masterEpoch = epoch;
    this.#disk.restart();
    this.#keeper.hold(epoch);
  }

  /** Stops holding the lease. */
  #leave(): void {
    if (this.#masterEpoch > 0) this.#trustedUntil = this.#options.clock.now() + this.#options.lease.takeoverMs;
    this.#keeper.drop();
    this.#disk.stop();
    this.#masterEpoch = 0;
    this.#eventsAreStopped = false;
    this.#campaignedIn = -1;
  }

  async #onFailure(action: Action, error: unknown): Promise<void> {
    const { watch, log } = this.#context;
    if (this.#stopping) return;
    const reason = adviceOf(error);
    if (error instanceof RetryLaterError || error instanceof GivenUp) log.info(`${action.do}: not yet`, { reason });
    else log.warn(`${action.do} failed`, { reason, ...(error instanceof PhxError ? { code: error.code } : {}) });
    if (error instanceof MysqldUnsafeError) {
      watch.condemn();
      return; // The next turn of the loop kills it at once.
    }
    if (error instanceof GivenUp) {
      this.#leave();
      this.#become('recovering', `stepped down as master: ${reason}`);
      await this.#expose({ servingWrites: false, attachEpoch: 0 });
    } else if (error instanceof NeedsRepairError) {
      this.#failure = reason;
      this.#remedy = error.remedy;
      this.#leave();
      this.#become('failed', reason);
      void this.#expose({ servingWrites: false, attachEpoch: 0 });
      if (watch.pid !== null) await takeOffline(this.#context);
    } else if (action.do === 'becomeReplica' && error instanceof PhxError && error.code === 'TIMEOUT') {
      // This mysqld takes no writes, so during a pause it may stay as slow as it is.
      if (!isPaused(this.#context)) watch.condemn();
    }
    this.#say(reason);
    await this.#rest.pause(retryMs(this.#failures, action.do === 'recover'));
    this.#failures += 1;
  }

  #become(role: AgentRole, reason: string): void {
    const before = this.#role;
    this.#role = move(before, role);
    this.#reason = reason;
    if (before !== role) {
      this.#context.log.event('role', 'role', { from: before, to: role, reason });
      if (role === 'master') this.#stalls?.start(this.#masterEpoch);
      else this.#stalls?.stop();
      void this.#context.views.push();
    }
  }

  #say(reason: string): void {
    if (reason === this.#reason) return;
    this.#reason = reason;
    this.#context.log.debug('waits', { role: this.#role, reason });
  }

  #expose(exposure: Partial<Exposure>): Promise<void> {
    const before = this.#exposure;
    const next = { ...before, ...exposure };
    if (sameExposure(before, next)) return Promise.resolve();
    this.#exposure = next;
    return this.#context.views.push();
  }

  #onView(turn: boolean): void {
    const { view } = this.#context.views;
    const held = this.#masterEpoch;
    const stillOurs = view === null || (view.open && view.epoch === held && view.master === this.#options.self.id);
    if (view !== null) this.#context.timeline.saw(view);
    if (held > 0 && !stillOurs && view !== null && view.epoch >= held) {
      this.#action.abort();
      if (this.#role === 'demoting') this.#keeper.drop(); // A lease that was given away is not reported as lost.
    }
    this.#rest.viewArrived();
    if (!turn) return;
    if (view?.baseline && !view.open && this.#role === 'replica') this.#context.timeline.closed();
    else if (view?.open && view.master !== this.#options.self.id && this.#takeOver.epoch === 0)
      this.#context.timeline.open(view.takeoverDue, this.#options.lease.takeoverMs);
    this.#rest.wake(true);
  }

  #onLost(epoch: number, reason: string): void {
    this.#context.log.event('lease', 'lease lost', { epoch, reason });
    this.#keeper.drop();
    void this.#context.views.push();
  }

  #onExit(exit: MysqldExit): void {
    const { watch, timeline, log } = this.#context;
    if (watch.pid !== exit.pid) return;
    log.event('mysqld', 'mysqld is gone', { mysqld: exit.pid, how: describeExit(exit), role: this.#role });
    if (this.#role === 'master' || this.#role === 'promoting') timeline.former.mark('mysqld gone');
    this.#crashes.ended(exit);
    watch.end();
    this.#keeper.drop();
    this.#campaignedIn = -1;
    this.#action.abort();
    this.#rest.wake(true);
  }
}
