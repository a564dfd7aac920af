// Makes the master of a standby cluster replicate from its source. This is unrelated to Paxos followers.

import { unlessAborted } from '../../base/async.ts';
import { PhxError, reasonOf } from '../../base/errors.ts';
import { InvariantError } from '../../base/invariant.ts';
import { addressText } from '../../base/text/wording.ts';
import { GtidSet } from '../../mysql/gtid/gtid-set.ts';
import { cancelBlockedMaintenance } from '../../mysqld/applier/blocked-by-xa.ts';
import { SerialFallback } from '../../mysqld/applier/serial-fallback.ts';
import type { Query } from '../../mysqld/mysqld-admin.ts';
import type { StandbyHost } from '../../mysqld/mysqld-server.ts';
import { EVENTS_SQL, type RunStatements, setEventStates, statesToLog } from '../../mysqld/objects/event-states.ts';
import { ownSiteOf, sourceHistoryIn } from '../../mysqld/site-facts.ts';
import { sqlText } from '../../mysqld/sql-text.ts';
import {
  encodeResealed,
  encodeSource,
  type Source,
  skippedOf,
  sourceIn,
  sourceName,
  withoutResults,
} from '../../mysqld/standby-source.ts';
import type { Trouble } from '../../mysqld/troubles.ts';
import type { Following, Outcome } from '../../proto/binlogsvr-types.ts';
import { showsDeletion } from '../mysqld/binlog-numbers.ts';
import { FORGET_CHANNEL, FRESH_FILE } from '../mysqld/replica-channel.ts';
import {
  connectStatements,
  REMOVE_SOURCE_CHANNEL,
  SOURCE_CHANNEL,
  SOURCE_CHANNEL_SQL,
  type SourceChannel,
  STOP_FOLLOWING,
  sourceChannelIn,
} from '../mysqld/source-channel.ts';
import { asUnsafe } from '../recovery/recovery.ts';
import { markUnsynced, stopSyncing } from '../recovery/unsynced-master.ts';
import { openStatements } from '../roles/promotion.ts';
import type { AgentContext } from '../shared/context.ts';
import { MysqldUnsafeError } from '../shared/errors.ts';
import { SourceLag } from './source-lag.ts';
import { SourceRepair } from './source-repair.ts';
import { StandbyAccounts } from './standby-accounts.ts';

const POLL_EVERY_MS = 500;
const POLL_MS_MAX = 2_000;
const STATEMENT_MS_MAX = 5_000;
/** Stopping a receiver that is connecting to a silent host takes up to replica_net_timeout. */
const STOP_MS_MAX = 15_000;
/** A source with several addresses is tried at the next one after this time without a connection. */
const NEXT_ADDRESS_MS = 3_000;
/** An address that takes the connection gets longer, because it first has to find the standby's position in its log. */
const SILENT_ADDRESS_MS = 8_000;
const SILENT = 'the source sends neither transactions nor heartbeats, so it may be frozen or cut off';
/** A channel that an error has stopped is started again after this time. */
const RETRY_MS = 10_000;
const EMPTY_AT_ONCE = 100;

/**
 * Makes the master of a standby cluster follow the source, and opens it for writes when the cluster is promoted.
 *
 * That mysqld is an ordinary replica of the source, and an ordinary master of this cluster: it logs what it applies,
 * and each commit waits for sync's ack. read_only keeps clients from writing. The steps run in the agent's loop, so
 * that none of them overlaps a change of role.
 */
export class SourceFollower {
  readonly #context: AgentContext;
  readonly #accounts: StandbyAccounts;
  readonly #repair: SourceRepair;
  readonly #fallback: SerialFallback;
  readonly #lag: SourceLag;
  #behindMs = 0;
  #pollDue = Number.NEGATIVE_INFINITY;
  /** The source as the log had it at the last step. A change is acted on at once. */
  #seen = '';
  /** The source that the channel was last pointed at. */
  #connectedTo = '';
  #address = 0;
  /** When the channel was last started or seen working. */
  #workedAt = Number.NEGATIVE_INFINITY;
  #channel: SourceChannel | null = null;
  /** These outlive the channel, which forgets them when it is started again. */
  #received = GtidSet.EMPTY;
  #heardAt = 0;
  #error = '';
  #stoppedAt = '';
  #standsStill = false;
  /** The epoch in which a promotion has opened this master for writes. */
  #openedIn: number | null = null;
  /** The newest file of the relay log at the last poll. */
  #relayLog: string | null = null;
  /** A relay log was deleted, and the log does not yet know that earlier comparisons no longer count. */
  #mayBeOutOfOrder = false;

  constructor(context: AgentContext) {
    this.#context = context;
    this.#accounts = new StandbyAccounts(context.options.security, context.log);
    this.#lag = new SourceLag(context.clock);
    this.#repair = new SourceRepair(context.log);
    this.#fallback = new SerialFallback(SOURCE_CHANNEL, context.clock, context.log);
  }

  get isDue(): boolean {
    const { clock, views, watch } = this.#context;
    const { view } = views;
    return watch.standby && view !== null && (clock.now() >= this.#pollDue || view.source !== this.#seen);
  }

  get #isOpen(): boolean {
    return this.#openedIn === this.#context.watch.openedFor;
  }

  /** Returns null unless this node is the master of a standby, and so refuses writes. */
  get report(): Following | null {
    const { views, watch } = this.#context;
    if (!watch.standby || this.#isOpen) return null;
    const source = sourceIn(views.view ?? { source: this.#seen });
    return {
      source: source === null ? '' : sourceName(source),
      state: this.#stateOf(source),
      error: this.#error,
      stoppedAt: this.#stoppedAt,
      received: this.#received.toString(),
      heardAt: this.#heardAt,
      lagMs: this.#channel?.lagMs ?? 0,
      behindMs: this.#behindMs,
    };
  }

  /** The workers that apply the source's log still have settings that mysqld has changed since. */
  get isOutdated(): boolean {
    return this.#context.watch.standby && !this.#isOpen && this.#channel?.applier === true && this.#noticeSettings();
  }

  get troubles(): readonly Trouble[] {
    const { error = '', source = '' } = this.report ?? {};
    return error === '' ? [] : [{ kind: 'sourceLost', facts: { source, error, canSkip: this.#stoppedAt !== '' } }];
  }

  /** A step that fails is repeated. @throws MysqldUnsafeError if mysqld has to be killed */
  async step(signal: AbortSignal): Promise<void> {
    const { clock, log, views, watch } = this.#context;
    const { view } = views;
    if (view === null) return;
    this.#seen = view.source;
    const source = sourceIn(view);
    const fault = sourceHistoryIn(view)?.fault ?? '';
    try {
      if (source === null) await this.#openForWrites(signal);
      else if (source.promoting) await this.#endStandby(source, signal);
      else if (source.demotion !== undefined || fault !== '') await this.#standStill(fault, signal);
      else await this.#follow(source, signal);
    } catch (error) {
      if (error instanceof MysqldUnsafeError || error instanceof InvariantError) throw error;
      // A statement may still be running, and only a restart makes sure that it does not start the channel later.
      if (signal.aborted) throw new MysqldUnsafeError(`follow the source: ${reasonOf(error)}`, error);
      // The agent's loop deals with a mysqld that has died.
      if (error instanceof PhxError && error.code === 'MYSQL_DOWN')
        log.debug('mysqld is down', { reason: error.message });
      else if (watch.standby) this.#setError(reasonOf(error));
      else log.warn('this master keeps syncing each commit', { reason: reasonOf(error) });
    }
    this.#behindMs = this.#lag.behindMs;
    this.#pollDue = clock.now() + POLL_EVERY_MS;
  }

  #stateOf(source: Source | null): Following['state'] {
    if (source?.promoting !== false) return 'promoting';
    if (source.demotion !== undefined) return 'demoted';
    const channel = this.#channel;
    if (channel === null) return this.#standsStill ? 'stopped' : 'connecting';
    if (channel.appliesFile) return 'following';
    if (!channel.applier || channel.receiver === 'OFF') return 'stopped';
    return channel.receiver === 'ON' && this.#error === '' ? 'following' : 'connecting';
  }

  /** The source has not been promoted yet, or has left the history that this cluster has followed. */
  async #standStill(fault: string, signal: AbortSignal): Promise<void> {
    if (sourceChannelIn(await this.#run(SOURCE_CHANNEL_SQL, POLL_MS_MAX, signal)) !== null)
      await this.#run([STOP_FOLLOWING, REMOVE_SOURCE_CHANNEL], STOP_MS_MAX, signal);
    this.#standsStill = fault !== '';
    this.#channel = null;
    this.#lag.polled(null);
    this.#setError(fault);
  }

  async #follow(source: Source, signal: AbortSignal): Promise<void> {
    const { clock, log } = this.#context;
    this.#standsStill = false;
    if (this.#mayBeOutOfOrder) return await this.#forgetComparisons(source);
    const channel = sourceChannelIn(await this.#run(SOURCE_CHANNEL_SQL, POLL_MS_MAX, signal));
    const before = this.#channel;
    this.#channel = channel;
    this.#lag.polled(channel);
    const query: Query = async (sql) => (await this.#run([sql], STOP_MS_MAX, signal))[0] ?? [];
    // The statement may come from the source or from a repaired file.
    const leftOut = channel?.applier && channel.lagMs >= POLL_EVERY_MS ? await cancelBlockedMaintenance(query) : null;
    if (leftOut !== null) log.event('applier', leftOut);
    if (channel?.applier) await this.#watchWorkers(signal);
    if (channel?.appliesFile) {
      if (!(await this.#repair.end(channel, query))) return;
      this.#channel = null;
      return await this.#connect(source, 0, signal);
    }
    const stoppedAt = channel?.applier === false ? (channel.failure?.gtid ?? '') : '';
    if (stoppedAt !== '' && skippedOf(source).contains(stoppedAt)) {
      await this.#skip(stoppedAt, signal);
      return await this.#connect(source, 0, signal);
    }
    if (channel === null || this.#connectedTo !== withoutResults(source)) return await this.#connect(source, 0, signal);
    if (await this.#relayLogWasDeleted()) {
      await this.#run([STOP_FOLLOWING, REMOVE_SOURCE_CHANNEL], STOP_MS_MAX, signal);
      this.#channel = null;
      return await this.#forgetComparisons(source);
    }
    this.#received = this.#received.union(channel.received);
    this.#heardAt = Math.max(this.#heardAt, channel.heardAt);
    const waitedMs = clock.now() - this.#workedAt;
    const hasOthers = source.addresses.length > 1;
    if (works(channel) && this.#lag.isSilent && !channel.isReceiving) {
      this.#setError(SILENT);
      if (hasOthers && waitedMs >= SILENT_ADDRESS_MS) await this.#connect(source, 1, signal);
      return;
    }
    if (works(channel)) {
      // A retry works for a moment before it fails again.
      if (works(before)) this.#setError('');
      this.#workedAt = clock.now();
      return;
    }
    const { applier, failure, received } = channel;
    if (failure?.gtid) {
      // The applier can fail early in a large transaction, and a repair needs all of it.
      const isWhole = received.contains(failure.gtid);
      if (applier || (!isWhole && channel.receiver === 'ON')) return;
      if (isWhole && (await this.#repair.begin(failure, received, source, this.#host, query))) return;
    }
    const error = channel.applierError || channel.receiverError;
    if (error !== '') this.#setError(error, stoppedAt);
    if (channel.applierError !== '' && waitedMs < RETRY_MS) {
      // The relay log would grow without a limit.
      if (channel.receiver !== 'OFF') await this.#run([STOP_FOLLOWING], STOP_MS_MAX, signal);
      return;
    }
    const isStopped = !channel.applier || channel.receiver === 'OFF';
    // A switchover that was undone leaves the channel stopped without an error.
    if (isStopped && (error === '' || waitedMs >= RETRY_MS)) await this.#connect(source, error === '' ? 0 : 1, signal);
    else if (hasOthers && waitedMs >= NEXT_ADDRESS_MS) await this.#connect(source, 1, signal);
  }

  /** The applier could skip transactions after a deletion (docs/SCHEDULES.md 9.22). */
  async #relayLogWasDeleted(): Promise<boolean> {
    const before = this.#relayLog;
    this.#relayLog = await this.#host.inspectRelayLog();
    if (!showsDeletion(before, this.#relayLog)) return false;
    this.#context.log.event('applier', "the source's relay log was deleted and is fetched again", {});
    this.#mayBeOutOfOrder = true;
    return true;
  }

  /** Makes the proof before a promotion or a swap read all rows. The next step connects to the source again. */
  async #forgetComparisons(source: Source): Promise<void> {
    const to = encodeSource({ ...source, comparedAt: undefined, verifiedAt: undefined });
    accepted(await this.#context.options.client.keepSource?.(this.#seen, to, STATEMENT_MS_MAX));
    this.#mayBeOutOfOrder = false;
  }

  /** Commits an empty transaction under `gtid`. That goes through the log, so no later master asks the source for it. */
  async #skip(gtid: string, signal: AbortSignal): Promise<void> {
    await this.#run([STOP_FOLLOWING], STOP_MS_MAX, signal);
    await this.#commitEmpty(gtid, signal);
    this.#context.log.event('applier', `skipped the source's transaction ${gtid} on request`, { gtid });
    this.#setError('');
  }

  /** Returns false if some are left for the next step, so that a change of role need not wait for them all. */
  async #passOver({ passedOver = '' }: Source, executed: string, signal: AbortSignal): Promise<boolean> {
    const lacks = GtidSet.parse(passedOver).subtract(GtidSet.parse(executed));
    for (const gtid of gtidsIn(lacks).take(EMPTY_AT_ONCE)) await this.#commitEmpty(gtid, signal);
    return lacks.count() <= EMPTY_AT_ONCE;
  }

  async #commitEmpty(gtid: string, signal: AbortSignal): Promise<void> {
    try {
      await this.#run([`SET gtid_next = ${sqlText(gtid)}`, 'BEGIN', 'COMMIT'], STATEMENT_MS_MAX, signal);
    } finally {
      // The agent's other statements use the same session.
      if (!signal.aborted) await this.#run(['ROLLBACK', "SET gtid_next = 'AUTOMATIC'"], STATEMENT_MS_MAX, signal);
    }
  }

  async #watchWorkers(signal: AbortSignal): Promise<void> {
    const within =
      (ms: number): Query =>
      async (sql) =>
        (await this.#run([sql], ms, signal))[0] ?? [];
    this.#noticeSettings();
    await this.#fallback.poll(within(POLL_MS_MAX));
    await this.#fallback.restart(within(STATEMENT_MS_MAX));
  }

  /** Returns whether the applier has to be restarted for new settings. */
  #noticeSettings(): boolean {
    return this.#fallback.isOutdatedFor(this.#context.options.settings?.().report.unloggedChanges ?? '');
  }

  /** `skip` is the number of addresses to move on by. */
  async #connect(source: Source, skip: number, signal: AbortSignal): Promise<void> {
    const { clock, log, options, watch } = this.#context;
    const probe = await watch.probeNow();
    if (probe === null) return; // mysqld may only be slow, so the next step asks again.
    if (probe.logsReplicated !== true || watch.unsynced) {
      throw new MysqldUnsafeError('mysqld would not log and sync what the source sends');
    }
    const host = this.#host;
    const { password, isCurrent } = host.unseal(source.sealedPassword);
    if (!isCurrent) {
      // The cluster's secret is being replaced. The changed source is connected to at the next step.
      const resealed = encodeResealed(source, host.seal(password));
      return accepted(await options.client.keepSource?.(this.#seen, resealed, STATEMENT_MS_MAX));
    }
    if (this.#channel === null) await this.#logDisabledEvents(signal);
    if ((await host.fromLog()) === null) await host.noteFromLog(probe.gtidExecuted);
    if (source.passedOver && !(await this.#passOver(source, probe.gtidExecuted, signal))) return;
    const sslCa = source.authority === undefined ? source.sslCa : await host.writeAuthority(source.authority);
    this.#address = (this.#address + skip) % source.addresses.length;
    const address = source.addresses[this.#address] as Source['addresses'][number];
    this.#workedAt = clock.now();
    this.#relayLog = null;
    await this.#run(
      connectStatements({ ...source, sslCa }, address, password, this.#channel !== null),
      STOP_MS_MAX,
      signal,
    );
    this.#connectedTo = withoutResults(source);
    if (this.#error !== SILENT) this.#lag.connected();
    log.info('connecting to the source', { address: addressText(address) });
  }

  /**
   * The log must learn which events were disabled when the source was copied, before the source alters one of them and
   * the applier overwrites its state.
   */
  async #logDisabledEvents(signal: AbortSignal): Promise<void> {
    const { log, views } = this.#context;
    const run: RunStatements = (statements) => this.#run(statements, STATEMENT_MS_MAX, signal);
    const [rows = []] = await run([EVENTS_SQL]);
    const unlisted = statesToLog(rows, views.view?.disabledEvents ?? []).filter(({ state }) => state === 'DISABLE');
    await setEventStates(unlisted, run, log);
  }

  /** Repairs the accounts before the log records the promotion, so that any later master finds them in order. */
  async #endStandby(source: Source, signal: AbortSignal): Promise<void> {
    const { options, views } = this.#context;
    const query: Query = async (sql) => (await this.#run([sql], STATEMENT_MS_MAX, signal))[0] ?? [];
    await this.#run([STOP_FOLLOWING], STOP_MS_MAX, signal);
    await this.#accounts.restorePasswords(query);
    await this.#accounts.revokePrivileges(query, this.#context.options.privilegedAccounts?.());
    const skipped = views.view === null ? '' : ownSiteOf(views.view).skipped.toString();
    const kept = { ...source, promoting: false, isKept: undefined, passedOver: undefined };
    if (source.isKept) await this.#keepRecord('wayBack', encodeSource(kept));
    await this.#keepRecord('skipped', skipped);
    accepted(await options.client.keepSource?.(this.#seen, '', STATEMENT_MS_MAX));
    await views.push();
  }

  /** Stores what has to outlast the source. A log before version 4 has no such records. */
  async #keepRecord(name: 'wayBack' | 'skipped', to: string): Promise<void> {
    const { options, views } = this.#context;
    const from = views.view?.sites?.[name] ?? to;
    if (from !== to) accepted(await options.client.keepSiteRecord?.({ name, from, to }, STATEMENT_MS_MAX));
  }

  /** The log records the promotion only after #endStandby, so the channel has stopped or never existed here. */
  async #openForWrites(signal: AbortSignal): Promise<void> {
    const context = this.#context;
    const { log, server, views, watch } = context;
    const { writes, clients } = openStatements(false, server.startup.masterSettings);
    const run: RunStatements = (statements) => this.#run(statements, STATEMENT_MS_MAX, signal);
    await run([...writes, ...clients]).catch(asUnsafe('open mysqld for writes'));
    this.#openedIn = watch.openedFor;
    log.event('role', 'the standby cluster accepts writes now', {});
    void views.push();
    // Removing a channel can take a second, so clients do not wait for the rest.
    await this.#run([FORGET_CHANNEL], STOP_MS_MAX, signal);
    // The channel counts as foreign from here on. A probe that cannot read the channels keeps the last answer.
    if ((await watch.probeNow()) === null || watch.channel !== null) return;
    watch.setStandby(false);
    // From a fresh binlog file on, this master is like any other, and need not sync.
    await this.#run(FRESH_FILE, STOP_MS_MAX, signal);
    if (await markUnsynced(context)) await stopSyncing(context);
  }

  get #host(): StandbyHost {
    return this.#context.server.standby;
  }

  #run(statements: readonly string[], ms: number, signal: AbortSignal): ReturnType<AgentContext['admin']['work']> {
    return unlessAborted(signal, 'its term as master ended, or mysqld did', this.#context.admin.work(statements, ms));
  }

  #setError(error: string, stoppedAt = ''): void {
    const { log } = this.#context;
    if (error === '' && this.#error !== '') log.event('mysqld', 'the standby follows its source again', {});
    if (error !== '' && this.#error === '') log.event('mysqld', 'the standby does not follow its source', { error });
    this.#error = error;
    this.#stoppedAt = stoppedAt;
  }
}

function* gtidsIn(set: GtidSet): Generator<string> {
  for (const sid of set.sids()) {
    const bounds = set.intervalsOf(sid);
    for (let at = 0; at < bounds.length; at += 2)
      for (let gno = bounds[at] as number; gno <= (bounds[at + 1] as number); gno += 1) yield `${sid}:${gno}`;
  }
}

const works = (channel: SourceChannel | null): boolean => channel?.receiver === 'ON' && channel.applier;

function accepted(outcome: Outcome | undefined): void {
  if (outcome?.accepted !== true) throw new PhxError('UNAVAILABLE', `change the source: ${outcome?.reason}`);
}
