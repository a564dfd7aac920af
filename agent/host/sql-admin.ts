// Runs the agent's probes and statements on the local mysqld.

import { existsSync, watch } from 'node:fs';
import { basename, dirname } from 'node:path';
import { INTERNAL_ACCOUNTS } from '../../base/accounts.ts';
import { delay } from '../../base/async.ts';
import { PhxError, reasonOf } from '../../base/errors.ts';
import type { Clock, Logger } from '../../base/ports.ts';
import { describeApplierError } from '../../base/text/applier-text.ts';
import { xidOfRow } from '../../mysql/binlog/xa.ts';
import { kindOfApplierError, parseApplierError } from '../../mysqld/applier/applier-errors.ts';
import { BLOCKED_BY_XA_SQL, blockedByXaIn } from '../../mysqld/applier/blocked-by-xa.ts';
import { AdminConnection, isAtConnectionLimit, type MysqlLogin } from '../../mysqld/host/admin-connection.ts';
import {
  type Channel,
  type MysqldAdmin,
  type Probe,
  type Row,
  type SemiSync,
  sqlErrno,
  type Waiter,
} from '../../mysqld/mysqld-admin.ts';
import { SEMI_SYNC } from '../../mysqld/settings/mysql-settings.ts';
import { ER_UNKNOWN_SYSTEM_VARIABLE, PinnedProbe } from '../../mysqld/settings/pinned-probe.ts';
import { BUSY_WRITERS_SQL, type BusyWriter, busyWritersIn } from '../../mysqld/stalls/busy-writers.ts';
import type { ApplierError } from '../../proto/binlogsvr-types.ts';
import { stretched } from '../health/slowdown.ts';
import { SOURCE_CHANNEL } from '../mysqld/source-channel.ts';

/** A probe usually answers within a few ms. A busy replica takes much longer, and must still be able to campaign. */
const PROBE_MS_MAX = 3_000;
/** A probe goes on with the channel's last known state after this long. */
const CHANNEL_MS_MAX = 800;
/** A ping may be slow, because even a late answer shows that mysqld is alive. */
const PING_MS_MAX = 10_000;
/** How often to check whether a busy connection is free, when no other can be opened. */
const BORROW_POLL_MS = 5;
/** Each refused client briefly holds the connection that is reserved for administrators, so the agent retries fast. */
const FIRST_IN_POLL_MS = 10;
/** A spare connection is not urgent, and could take the one that sync needs. */
const SPARE_AGAIN_MS = 5_000;
const ER_EARLIER_WORKER_FAILED = 3030;

const VARIABLES_SQL =
  'SELECT @@GLOBAL.gtid_executed AS gtid_executed, @@GLOBAL.super_read_only AS super_read_only, @@GLOBAL.offline_mode AS offline_mode, @@GLOBAL.log_replica_updates AS log_replica_updates, @@GLOBAL.innodb_flush_log_at_trx_commit AS flushes, @@GLOBAL.sync_binlog AS sync_binlog';
/**
 * It asks for hex, because XIDs need not be text. The statement checks a privilege, so it hangs behind an account
 * statement that waits for its ack (docs/SCHEDULES.md 13). A writable mysqld is therefore not asked, or its probe could
 * not report exactly that hang.
 */
const XA_SQL = 'XA RECOVER CONVERT XID';

const STATUS = {
  status: 'Rpl_semi_sync_source_status',
  clients: 'Rpl_semi_sync_source_clients',
  waiting: 'Rpl_semi_sync_source_wait_sessions',
  acked: 'Rpl_semi_sync_source_yes_tx',
  unacked: 'Rpl_semi_sync_source_no_tx',
  off: 'Rpl_semi_sync_source_no_times',
} as const;

const STATUS_SQL = `SELECT VARIABLE_NAME AS name, VARIABLE_VALUE AS value FROM performance_schema.global_status WHERE VARIABLE_NAME IN (${Object.values(
  STATUS,
)
  .map((name) => `'${name}'`)
  .join(', ')})`;

/** mysqld/source-channel.ts reads the errors of that channel. They say nothing about this node's data. */
const HAS_FAILED = `LAST_ERROR_NUMBER <> 0 AND CHANNEL_NAME <> '${SOURCE_CHANNEL}'`;

const CHANNEL_SQL = [
  `SELECT CHANNEL_NAME AS channel, SERVICE_STATE AS state, LAST_ERROR_NUMBER AS number, LAST_ERROR_MESSAGE AS message, USER AS user
     FROM performance_schema.replication_connection_status
     JOIN performance_schema.replication_connection_configuration USING (CHANNEL_NAME)`,
  `SELECT CHANNEL_NAME AS channel, SERVICE_STATE AS state FROM performance_schema.replication_applier_status`,
  // Several workers can fail at once. The earliest transaction comes first, so that all replicas name the same one.
  `SELECT LAST_ERROR_NUMBER AS number, LAST_ERROR_MESSAGE AS message, 0 AS coordinator,
          APPLYING_TRANSACTION_IMMEDIATE_COMMIT_TIMESTAMP AS committed
     FROM performance_schema.replication_applier_status_by_worker WHERE ${HAS_FAILED}
   UNION ALL SELECT LAST_ERROR_NUMBER, LAST_ERROR_MESSAGE, 1, NULL
     FROM performance_schema.replication_applier_status_by_coordinator WHERE ${HAS_FAILED}
    ORDER BY coordinator, committed LIMIT 64`,
  // This finds metadata, global read, commit and backup locks. A wait for a row lock has no state of its own.
  `SELECT PROCESSLIST_STATE AS state FROM performance_schema.threads
    WHERE NAME RLIKE '^thread/sql/(replica|slave)_(worker|sql)$' AND PROCESSLIST_STATE LIKE 'Waiting for % lock' LIMIT 1`,
] as const;

/**
 * Lists the sessions that wait for an ack, for the journal when mysqld has to be killed. The server's own ack receiver
 * thread shows the same state and is left out.
 */
const WAITERS_SQL = `SELECT PROCESSLIST_USER AS user, PROCESSLIST_HOST AS host, LEFT(PROCESSLIST_INFO, 200) AS info
  FROM performance_schema.threads
 WHERE TYPE = 'FOREGROUND' AND PROCESSLIST_STATE LIKE 'Waiting for semi-sync ACK%' LIMIT 5`;

/**
 * Talks to the local mysqld over its socket, as the agent's account. Five connections stay open: two for probes, so
 * that a stuck probe leaves one, and one each for pings, the channel and role changes. A sixth is opened for background
 * tasks. If clients have used up max_connections, mysqld has one left for administrators, and that one does everything.
 */
export class SqlMysqldAdmin implements MysqldAdmin {
  readonly #login: MysqlLogin;
  readonly #clock: Clock;
  readonly #probes: readonly [AdminConnection, AdminConnection];
  readonly #ping: AdminConnection;
  readonly #channel: AdminConnection;
  readonly #work: AdminConnection;
  readonly #aside: AdminConnection;
  readonly #log: Logger;
  #pinnedProbe = new PinnedProbe();
  #spareNotBefore = 0;
  /** The applier errors that were logged last. */
  #complaints = '';
  /** The last probe found prepared XA transactions on a replica. */
  #hasPrepared = false;
  #slowdown = (): number => 1;

  constructor(login: MysqlLogin, plainClock: Clock, log: Logger) {
    const clock = stretched(plainClock, () => this.#slowdown());
    this.#login = login;
    this.#clock = clock;
    this.#log = log;
    this.#probes = [new AdminConnection(login, clock), new AdminConnection(login, clock)];
    this.#ping = new AdminConnection(login, clock);
    this.#channel = new AdminConnection(login, clock);
    this.#work = new AdminConnection(login, clock);
    this.#aside = new AdminConnection(login, clock);
  }

  allowFor(slowdown: () => number): void {
    this.#slowdown = slowdown;
  }

  async connect(): Promise<void> {
    // The first connection is tried alone, because it is retried many times while mysqld starts.
    const [first, ...others] = [...this.#probes, this.#channel, this.#work];
    await first?.connect();
    await Promise.all(others.map((lane) => lane.connect()));
  }

  reset(): void {
    this.#pinnedProbe = new PinnedProbe();
    for (const lane of [...this.#probes, this.#ping, this.#channel, this.#work, this.#aside]) lane.destroy();
  }

  async probe(): Promise<Probe> {
    const lane = this.#probes.find((each) => !each.busy && each.open) ?? this.#probes.find((each) => !each.busy);
    if (lane === undefined) throw new PhxError('TIMEOUT', 'probe mysqld: two probes have not been answered');
    // Open the idle connections now, while logins work.
    const spare = [...this.#probes, this.#ping].find((each) => each !== lane && !each.busy && !each.open);
    if (this.#clock.now() >= this.#spareNotBefore) {
      spare?.connect().catch((error: unknown) => {
        if (isAtConnectionLimit(error)) this.#spareNotBefore = this.#clock.now() + SPARE_AGAIN_MS;
      });
    }
    const askedAt = this.#clock.now();
    let rows: readonly (readonly Row[])[];
    let pinned: string;
    const flag = (name: string): boolean => Number(rows[0]?.[0]?.[name]) === 1;
    /** A replica that logs what it replicates waits for nobody's ack (MysqldServer.configure). */
    const waitsForNobody = (): boolean => flag('log_replica_updates') && flag('super_read_only');
    try {
      const probe = this.#pinnedProbe;
      rows = await probe.read((sql) => this.#firstIn(lane, [VARIABLES_SQL, STATUS_SQL, sql], PROBE_MS_MAX));
      pinned = probe.deviations(rows[2]?.[0] ?? {}, waitsForNobody() ? SEMI_SYNC : '').join(', ');
    } catch (error) {
      if (sqlErrno(error) !== ER_UNKNOWN_SYSTEM_VARIABLE) throw error;
      // A plugin was uninstalled. mysqld is alive, but its settings are wrong.
      rows = await lane.run([VARIABLES_SQL, STATUS_SQL], PROBE_MS_MAX);
      pinned = (error as Error).message;
    }
    const leftMs = Math.max(1, PROBE_MS_MAX - (this.#clock.now() - askedAt) / this.#slowdown());
    const [xa] = flag('super_read_only') ? await lane.run([XA_SQL], leftMs) : [];
    this.#hasPrepared = (xa?.length ?? 0) > 0;
    const status = new Map((rows[1] ?? []).map((row) => [String(row['name']), String(row['value'])]));
    const number = (name: string): number => Number(status.get(name) ?? 0);
    const semiSync: SemiSync = {
      on: status.get(STATUS.status) === 'ON',
      clients: number(STATUS.clients),
      waiting: number(STATUS.waiting),
      acked: number(STATUS.acked),
    };
    return {
      askedAt,
      answeredAt: this.#clock.now(),
      gtidExecuted: plainSet(rows[0]?.[0]?.['gtid_executed']),
      superReadOnly: flag('super_read_only'),
      offlineMode: flag('offline_mode'),
      semiSync,
      pinned: [pinned, waitsForNobody() ? '' : asynchronous(semiSync, number(STATUS.unacked), number(STATUS.off))]
        .filter((text) => text !== '')
        .join(', '),
      ...(xa === undefined ? {} : { prepared: xa.map(xidOfRow) }),
      logsReplicated: flag('log_replica_updates'),
      flushes: flag('flushes'),
      syncBinlog: Number(rows[0]?.[0]?.['sync_binlog']),
    };
  }

  onStopsListening(listener: () => void): () => void {
    return onSocketRemoved(this.#login.socket, this.#log, listener);
  }

  async ping(): Promise<void> {
    // A login might take the one connection that sync needs.
    if (!this.#ping.open) throw new PhxError('MYSQL_DOWN', 'ping mysqld: not connected');
    await this.#ping.run(['SELECT 1'], PING_MS_MAX);
  }

  async channel(): Promise<Channel | null> {
    return this.#channelIn(await this.#run(this.#channel, this.#channelSql, CHANNEL_MS_MAX));
  }

  async channelForWork(deadlineMs: number): Promise<Channel | null> {
    return this.#channelIn(await this.work(this.#channelSql, deadlineMs));
  }

  get #channelSql(): readonly string[] {
    return this.#hasPrepared ? [...CHANNEL_SQL, BLOCKED_BY_XA_SQL] : CHANNEL_SQL;
  }

  #channelIn(answers: readonly (readonly Row[])[]): Channel | null {
    const [connections = [], appliers = [], errors = [], blocked = [], byXa = []] = answers;
    this.#logComplaints(errors);
    const named = connections.filter((row) => row['channel'] !== '');
    // A standby's master may have the source's channel, which must not hide another.
    const foreign = named.find((row) => row['channel'] !== SOURCE_CHANNEL) ?? named[0];
    const connection = connections.find((row) => row['channel'] === '');
    if (connection === undefined && foreign === undefined) return null;
    const applier = appliers.find((row) => row['channel'] === '');
    const stuck = blockedByXaIn(byXa);
    // A receiver that has stopped has forgotten its user. An attempt without batches would not free a stuck applier.
    const batched = stuck === null && connection?.['user'] !== INTERNAL_ACCOUNTS.replica;
    const parsed = errors.map(parseApplierError);
    const firstOf = (kind: ReturnType<typeof kindOfApplierError>): ApplierError | undefined =>
      parsed.find((error) => kindOfApplierError(error) === kind);
    const [conflict, refusal] = [stuck ?? firstOf('conflict'), firstOf('refusal')];
    const cause = conflict ?? refusal ?? parsed.find(({ errno }) => errno !== ER_EARLIER_WORKER_FAILED) ?? parsed[0];
    const troubles = [
      foreign === undefined ? '' : `a replication channel '${String(foreign['channel'])}' that is not ours`,
      // The GTID of a batch names its last member, which need not be the one that failed.
      cause === undefined ? '' : describeApplierError(batched ? { ...cause, gtid: '' } : cause),
      Number(connection?.['number'] ?? 0) === 0
        ? ''
        : `receiver error ${String(connection?.['number'])}: ${String(connection?.['message'])}`,
    ];
    const state = connection?.['state'];
    return {
      receiver: state === 'ON' || state === 'CONNECTING' ? state : 'OFF',
      applier: applier?.['state'] === 'ON' && stuck === null,
      error: troubles.filter((text) => text !== '').join('; '),
      conflict: conflict === undefined ? '' : describeApplierError(conflict),
      refusal: refusal === undefined ? '' : describeApplierError(refusal),
      ...(cause === undefined ? {} : { applierError: cause }),
      applierFailed: errors.length > 0,
      batched,
      foreign: foreign === undefined ? '' : String(foreign['channel']),
      blocked: words(blocked[0]?.['state']),
    };
  }

  #logComplaints(errors: readonly Row[]): void {
    const messages = [...new Set(errors.map((row) => `${String(row['number'])}: ${String(row['message'])}`))];
    const complaints = messages.join('\n');
    if (complaints !== this.#complaints && complaints !== '') this.#log.warn('appliers stopped', { errors: messages });
    this.#complaints = complaints;
  }

  async work(statements: readonly string[], deadlineMs: number): Promise<readonly (readonly Row[])[]> {
    try {
      return await this.#run(this.#work, statements, deadlineMs);
    } catch (error) {
      if (sqlErrno(error) === null) this.#work.destroy();
      throw error;
    }
  }

  async runInBackground(statements: readonly string[], deadlineMs: number): Promise<readonly (readonly Row[])[]> {
    try {
      return await this.#run(this.#aside, statements, deadlineMs);
    } catch (error) {
      if (sqlErrno(error) === null) this.#aside.destroy();
      throw error;
    }
  }

  /** Runs on `lane`, and competes for the connection that mysqld reserves for administrators if it has to. */
  async #firstIn(
    lane: AdminConnection,
    statements: readonly string[],
    deadlineMs: number,
  ): Promise<readonly (readonly Row[])[]> {
    const end = this.#clock.now() + deadlineMs;
    for (;;) {
      try {
        return await lane.run(statements, Math.max(1, end - this.#clock.now()));
      } catch (error) {
        if (!isAtConnectionLimit(error) || this.#clock.now() >= end) throw error;
        await delay(this.#clock, FIRST_IN_POLL_MS);
      }
    }
  }

  /** Runs on `lane`, or on any open connection if mysqld has none left for it. */
  async #run(
    lane: AdminConnection,
    statements: readonly string[],
    deadlineMs: number,
  ): Promise<readonly (readonly Row[])[]> {
    const end = this.#clock.now() + deadlineMs;
    try {
      return await lane.run(statements, deadlineMs);
    } catch (error) {
      if (!isAtConnectionLimit(error)) throw error;
      for (;;) {
        const open = [...this.#probes, this.#channel, this.#work].filter((each) => each.open);
        const idle = open.find((each) => !each.busy);
        if (idle !== undefined) return await idle.run(statements, Math.max(1, end - this.#clock.now()));
        if (open.length === 0 || this.#clock.now() >= end) throw error;
        await delay(this.#clock, BORROW_POLL_MS);
      }
    }
  }

  ownConnection(): AdminConnection {
    return new AdminConnection(this.#login, this.#clock);
  }

  async canLogIn(deadlineMs: number): Promise<boolean> {
    const lane = new AdminConnection(this.#login, this.#clock);
    try {
      await lane.connect(deadlineMs);
      return true;
    } catch (error) {
      // If mysqld refuses the connection, it is answering, so no lock blocks logins.
      return isAtConnectionLimit(error);
    } finally {
      lane.destroy();
    }
  }

  /** Uses a probe's connection. Returns null unless both are free, so that the next probe still finds one. */
  busyWriters(): Promise<readonly BusyWriter[]> | null {
    if (this.#probes.some((lane) => lane.busy || !lane.open)) return null;
    return this.#probes[1].run([BUSY_WRITERS_SQL], PROBE_MS_MAX).then(([rows = []]) => busyWritersIn(rows));
  }

  async waiters(): Promise<readonly Waiter[]> {
    const lane = this.#probes.find((each) => !each.busy);
    if (lane === undefined) return [];
    const [rows = []] = await lane.run([WAITERS_SQL], PROBE_MS_MAX);
    return rows.map((row) => ({ user: words(row['user']), host: words(row['host']), statement: words(row['info']) }));
  }
}

/** A mysqld that has let commits through without an ack is never trusted again (docs/SCHEDULES.md 9.7). */
function asynchronous({ on }: SemiSync, unacked: number, off: number): string {
  if (!on) return 'Rpl_semi_sync_source_status is OFF';
  if (unacked > 0 || off > 0) return `semi-sync was off ${off} times, ${unacked} commits went without an ack`;
  return '';
}

/** mysqld breaks long sets over lines. */
function plainSet(value: unknown): string {
  return String(value ?? '').replace(/\s+/g, '');
}

const words = (value: unknown): string => (value === null || value === undefined ? '' : String(value));

/**
 * Calls `listener` when the socket is removed, and returns a function that stops watching. The watch can fail, for
 * example at the host's limit of inotify instances. That is only logged, because the next probe finds a shutdown too.
 */
function onSocketRemoved(socket: string, log: Pick<Logger, 'info'>, listener: () => void): () => void {
  const failed = (error: unknown): void =>
    log.info("mysqld's socket cannot be watched, so a shutdown is noticed a little later", { reason: reasonOf(error) });
  try {
    // The folder is watched because open connections keep the socket's inode alive.
    const watcher = watch(dirname(socket), { persistent: false }, (_event, name) => {
      if (name === basename(socket) && !existsSync(socket)) listener();
    });
    watcher.on('error', failed);
    return () => watcher.close();
  } catch (error) {
    failed(error);
    return () => {};
  }
}
