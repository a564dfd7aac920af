// Runs the agent's background work that no guarantee depends on.

import { ruleHolds } from '../../base/rules.ts';
import type { ActivityNote, Applying, RunningDdl } from '../../proto/binlogsvr-types.ts';
import { cancelBlockedMaintenance } from '../applier/blocked-by-xa.ts';
import { endSessions, isServing, openEpoch, type TaskContext } from '../context.ts';
import { passwordStatements } from '../mysqld/accounts.ts';
import { AccountGuard } from './account-guard.ts';
import { ACTIVITY_SQL, Activity } from './activity.ts';
import { ApplierGuard, BLOCKERS_SQL, blockersIn } from './applier-guard.ts';
import { applyingIn, PROGRESS_SQL } from './applier-progress.ts';
import { CONNECTIONS_SQL, Connections } from './connections.ts';
import { EventKeeper } from './event-keeper.ts';
import { SLOW_TABLES_SQL, slowTablesIn } from './keyless-tables.ts';
import { ObjectCheck } from './object-check.ts';
import { RUNNING_DDL_SQL, runningDdlIn, SHOW_STAGES_SQL } from './running-ddl.ts';
import { SnapshotReaders } from './snapshot-readers.ts';
import { UNLOGGED_SQL, UnloggedWrites } from './unlogged.ts';

/** An applier that lags by this much is checked every APPLIER_EVERY_MS for its progress and for blockers. */
const BEHIND_MS_MIN = 300;
const APPLIER_EVERY_MS = 400;
const APPLIER_MS_MAX = 2_000;
const MASTER_DDL_EVERY_MS = 2_000;
const ACTIVITY_EVERY_MS = 5_000;
const ACTIVITY_MS_MAX = 2_000;
const ACTIVITY_SELDOM_MS = 60_000;
/** With thousands of sessions the queries take long. They get at most this share of the time. */
const ACTIVITY_SHARE_MAX = 0.01;
/** The interval for checking all tables. After a slow check the next one comes much later. */
const TABLES_EVERY_MS = 30_000;
const TABLES_MS_MAX = 5_000;
const TABLES_SLOW_MS = 1_000;
const TABLES_SELDOM_MS = 3_600_000;
const CERTIFICATE_EVERY_MS = 2_000;
const CERTIFICATE_MS_MAX = 5_000;
/** What was executed at one check is on disk by the next, because a replica's InnoDB syncs every second. */
const NOTE_EVERY_MS = 20_000;
const SESSIONS_EVERY_MS = 10_000;
const SESSIONS_MS_MAX = 2_000;
/** Each statement of them waits for its ack. */
const EVENT_MS_MAX = 5_000;
const EVENTS_RETRY_MS = 1_000;

const DATA_BYTES_SQL = 'SELECT SUM(FILE_SIZE) AS bytes FROM information_schema.INNODB_TABLESPACES';

/** Background work on a running mysqld that no guarantee depends on. */
export class Housekeeping {
  readonly #context: TaskContext;
  readonly #snapshots = new SnapshotReaders();
  readonly #guard: ApplierGuard;
  #applierAt = Number.NEGATIVE_INFINITY;
  #applying: Applying | null = null;
  #ddl: RunningDdl | null = null;
  #masterDdlDue: number;
  readonly #activity: Activity | null;
  #activityDue = 0;
  #notes: readonly ActivityNote[] = [];
  /** The mysqld process that has been told to show the progress of its statements. */
  #showsStages: number | null = null;
  #tablesDue: number;
  #slowTables = '';
  #dataBytes = 0;
  #noteDue: number;
  #executed: Readonly<{ pid: number; gtids: string }> = { pid: 0, gtids: '' };
  /** The last note, with the mysqld that it is about. */
  #noted = '';
  #sessionsAt = Number.NEGATIVE_INFINITY;
  /** What this mysqld says, and what its data says for good. */
  #unloggedFound = '';
  #unlogged = '';
  readonly #connections = new Connections();
  #refused = '';
  /** The epoch in which the accounts were given the passwords of the secret that comes. */
  #passwordsOf = 0;
  #passwordsDue: number;
  #certificateDue: number;
  /** Which mysqld has read which certificate. A process of ours that begins cannot know, and has it read once more. */
  #certificateRead = '';
  readonly #events: EventKeeper;
  readonly #accounts: AccountGuard;
  readonly objects: ObjectCheck;
  #setup: readonly string[] = [];
  readonly #unloggedWrites = new UnloggedWrites();

  constructor(context: TaskContext) {
    this.#context = context;
    this.#guard = new ApplierGuard(context.options.killBlockersAfterMs ?? 0);
    this.#activity = context.options.cores === undefined ? null : new Activity(context.options.cores);
    this.#tablesDue = context.clock.now();
    this.#noteDue = this.#tablesDue;
    this.#events = new EventKeeper(context);
    this.#accounts = new AccountGuard(context);
    this.objects = new ObjectCheck(context);
    this.#certificateDue = this.#tablesDue;
    this.#passwordsDue = this.#tablesDue;
    this.#masterDdlDue = this.#tablesDue + MASTER_DDL_EVERY_MS;
  }

  /** The warnings for the status. All nodes have the same tables, so only the master warns about them. */
  get warnings(): readonly string[] {
    const tables = this.#context.role() === 'master' ? this.#slowTables : '';
    return [
      tables,
      this.#unlogged,
      this.#refused,
      ...this.#events.warnings,
      ...this.#accounts.warnings,
      ...this.#setup,
    ].filter((warning) => warning !== '');
  }

  /** What the applier executes, as last seen; null unless it is behind. */
  get applying(): Applying | null {
    return this.#behind ? this.#applying : null;
  }

  /** The size of the data that a clone would copy, as last measured while this node was master; 0 if it never was. */
  get dataBytes(): number {
    return this.#dataBytes;
  }

  get activity(): readonly ActivityNote[] {
    return this.#context.role() === 'master' ? this.#notes : [];
  }

  get ddl(): RunningDdl | null {
    return this.#behind || this.#context.role() === 'master' ? this.#ddl : null;
  }

  /** Returns the work that is due now, or null. */
  due(): (() => Promise<void>) | null {
    const now = this.#context.clock.now();
    if (!this.#behind && this.#context.role() !== 'master') this.#ddl = null;
    if (!this.#behind) this.#applying = null;
    else if (now - this.#applierAt >= APPLIER_EVERY_MS) {
      this.#applierAt = now;
      return () => this.#lookAtApplier();
    }
    const epoch = openEpoch(this.#context);
    const eventWork = this.#events.due();
    if (eventWork !== null) return eventWork;
    const replacing = (this.#context.options.security.otherSecrets ?? []).length > 0;
    if (replacing && epoch !== 0 && epoch !== this.#passwordsOf && now >= this.#passwordsDue)
      return () => this.#setPasswords(epoch);
    if (epoch !== 0 && now >= this.#tablesDue) return () => this.#lookAtTables();
    if (!isServing(this.#context)) return null;
    if (this.#showsStages !== this.#context.watch.pid) return () => this.#showStages();
    if (now - this.#sessionsAt >= SESSIONS_EVERY_MS) return () => this.#lookAtSessions();
    if (now >= this.#noteDue && this.#mayForgetGtids) return () => this.#note();
    if (now >= this.#certificateDue) return () => this.#lookAtCertificate();
    if (epoch !== 0 && now >= this.#masterDdlDue) return () => this.#lookAtMasterDdl();
    if (epoch !== 0 && this.#activity !== null && now >= this.#activityDue) return () => this.#lookAtActivity();
    return this.#accounts.due() ?? this.objects.due();
  }

  get #behind(): boolean {
    const { role, views } = this.#context;
    return role() === 'replica' && (views.view?.lagMs ?? 0) >= BEHIND_MS_MIN;
  }

  /** The applier of a learner, or of a node that is never elected, may be blocked, because no failover waits for it. */
  get #guarded(): boolean {
    const { options, views } = this.#context;
    const seat = views.view?.membership;
    return (options.killBlockersAfterMs ?? 0) > 0 && seat?.kind === 'voter' && seat.election !== 'never';
  }

  /**
   * A replica forgets the GTIDs of XA PREPAREs. An unsynced master forgets those of statements that change nothing in
   * InnoDB.
   */
  get #mayForgetGtids(): boolean {
    const { views, watch } = this.#context;
    return (views.view?.xa?.last ?? '') !== '' || (watch.unsynced && ruleHolds('master-saves-its-gtids'));
  }

  async #note(): Promise<void> {
    const { clock, server, watch } = this.#context;
    this.#noteDue = clock.now() + NOTE_EVERY_MS;
    const before = this.#executed;
    this.#executed = { pid: watch.pid ?? 0, gtids: watch.probe?.gtidExecuted ?? '' };
    const note = `${before.pid} ${before.gtids}`;
    if (before.gtids === '' || before.pid !== this.#executed.pid || note === this.#noted) return;
    await server.note?.(before.gtids);
    this.#noted = note;
  }

  async #lookAtSessions(): Promise<void> {
    const { admin, clock, log, server } = this.#context;
    this.#sessionsAt = clock.now();
    const [rows = [], connections = []] = await admin.runInBackground([UNLOGGED_SQL, CONNECTIONS_SQL], SESSIONS_MS_MAX);
    const refused = this.#connections.look(connections);
    if (refused !== '' && this.#refused === '') log.warn('clients are refused', { reason: refused });
    this.#refused = refused;
    const found = this.#unloggedWrites.look(rows, this.#context.watch.pid);
    if (found !== '' && found !== this.#unloggedFound) {
      log.event('recovery', 'writes may have gone around the log', { found });
      await server.unlogged?.write(found);
    }
    this.#unloggedFound = found;
    // A mysqld that was started again has forgotten, its data has not.
    const kept = (await server.unlogged?.read()) ?? found;
    const remedy = server.unlogged === undefined ? '' : `; if they are equal, remove ${server.unlogged.file}`;
    this.#unlogged = kept === '' ? '' : `${kept}${remedy}`;
    this.#setup = [...((await server.startup?.warnings()) ?? []), (await server.lastCommit?.warning()) ?? ''];
  }

  /** All nodes accept both passwords meanwhile, so the timing does not matter. */
  async #setPasswords(epoch: number): Promise<void> {
    const { admin, clock, log, options } = this.#context;
    this.#passwordsDue = clock.now() + EVENTS_RETRY_MS;
    for (const statement of passwordStatements(options.security))
      await admin.runInBackground([statement], EVENT_MS_MAX);
    this.#passwordsOf = epoch;
    log.info("the cluster's accounts now have the passwords of the next secret", { epoch });
  }

  /** Reloads a rotated certificate. Open sessions keep the old one. */
  async #lookAtCertificate(): Promise<void> {
    const { admin, clock, log, server } = this.#context;
    this.#certificateDue = clock.now() + CERTIFICATE_EVERY_MS;
    const stamp = (await server.certificateStamp?.()) ?? '';
    const read = `${server.processes.current()?.pid} ${stamp}`;
    if (stamp === '' || read === this.#certificateRead) return;
    // mysqld refuses a bad certificate and keeps using the old one.
    await admin.runInBackground(['ALTER INSTANCE RELOAD TLS'], CERTIFICATE_MS_MAX);
    if (this.#certificateRead !== '') log.info('mysqld has read its certificate again');
    this.#certificateRead = read;
  }

  async #lookAtApplier(): Promise<void> {
    const { admin, clock, log } = this.#context;
    const [ddl = [], ...blockers] = await admin.runInBackground([RUNNING_DDL_SQL, ...BLOCKERS_SQL], APPLIER_MS_MAX);
    this.#ddl = runningDdlIn(ddl);
    const query = async (sql: string) => (await admin.runInBackground([sql], APPLIER_MS_MAX))[0] ?? [];
    // This fails while any statement holds a character that utf8mb3 lacks, which must not spare the blockers.
    this.#applying = applyingIn(await query(PROGRESS_SQL).catch(() => []));
    const leftOut = this.#ddl === null ? null : await cancelBlockedMaintenance(query);
    if (leftOut !== null) log.event('applier', leftOut);
    if (!this.#guarded) return;
    const inTheWay = this.#guard.look(await this.#snapshots.without(this.#context, blockersIn(blockers)), clock.now());
    for (const blocker of inTheWay) {
      await endSessions(this.#context, [blocker], 'killing a session that blocks the replication applier');
      this.#guard.killed(blocker);
    }
  }

  async #lookAtMasterDdl(): Promise<void> {
    const { admin, clock } = this.#context;
    this.#masterDdlDue = clock.now() + MASTER_DDL_EVERY_MS;
    const [rows = []] = await admin.runInBackground([RUNNING_DDL_SQL], APPLIER_MS_MAX);
    this.#ddl = runningDdlIn(rows);
  }

  async #lookAtActivity(): Promise<void> {
    const { admin, clock } = this.#context;
    const began = clock.now();
    this.#activityDue = began + ACTIVITY_SELDOM_MS; // This stands if the queries fail.
    const results = await admin.runInBackground(ACTIVITY_SQL, ACTIVITY_MS_MAX).catch((error: unknown) => {
      this.#notes = [];
      throw error;
    });
    this.#notes = this.#activity?.look(results, clock.now()) ?? [];
    this.#activityDue = clock.now() + Math.max(ACTIVITY_EVERY_MS, (clock.now() - began) / ACTIVITY_SHARE_MAX);
  }

  async #showStages(): Promise<void> {
    const { admin, watch } = this.#context;
    this.#showsStages = watch.pid;
    await admin.runInBackground([SHOW_STAGES_SQL], APPLIER_MS_MAX);
  }

  async #lookAtTables(): Promise<void> {
    const { admin, clock } = this.#context;
    const began = clock.now();
    this.#tablesDue = began + TABLES_SELDOM_MS; // This stands if the check fails.
    const [rows = [], size = []] = await admin.runInBackground([SLOW_TABLES_SQL, DATA_BYTES_SQL], TABLES_MS_MAX);
    this.#dataBytes = Number(size[0]?.['bytes'] ?? 0);
    this.#slowTables = slowTablesIn(rows);
    const took = clock.now() - began;
    this.#tablesDue = clock.now() + (took < TABLES_SLOW_MS ? TABLES_EVERY_MS : TABLES_SELDOM_MS);
  }
}
