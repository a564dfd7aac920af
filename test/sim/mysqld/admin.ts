import { stretched } from '../../../agent/health/slowdown.ts';
import { CHANNEL_MS_MAX, PING_MS_MAX, PROBE_MS_MAX, QUICK_PROBE_MS } from '../../../agent/host/sql-admin.ts';
import { BATCH_USER } from '../../../base/accounts.ts';
import { withDeadline } from '../../../base/async.ts';
import { PhxError, reasonOf } from '../../../base/errors.ts';
import type { Clock } from '../../../base/ports.ts';
import { BinlogFileScanner } from '../../../mysql/binlog/binlog-file.ts';
import { GtidSet } from '../../../mysql/gtid/gtid-set.ts';
import { ADMIN_PROCEDURES } from '../../../mysqld/accounts/admin-procedures.ts';
import { KILL_PROCEDURES } from '../../../mysqld/accounts/kill-procedures.ts';
import type { Channel, MysqldAdmin, OwnConnection, Probe, Row, Waiter } from '../../../mysqld/mysqld-admin.ts';
import type { BusyWriter } from '../../../mysqld/stalls/busy-writers.ts';
import type { SimProcess } from '../machine/process.ts';
import { Connection } from './connection.ts';
import type { ScriptedMysqld } from './mysqld.ts';
import { CONFLICT } from './replication/replica-threads.ts';
import { SqlError } from './sql-error.ts';
import { nameOf } from './storage/disk.ts';
import { BYTE_SCALE } from './storage/space.ts';

const CONNECT_MS_MAX = 2_000;
/**
 * The accounts with host '%' that the model knows. The engine's `mysql.user` records whether each is locked ('Y' or
 * 'N'). An account without an entry does not exist.
 */
const ACCOUNTS = ['root', 'phxsql_clone', 'phxsql_verify', 'phxsql_proxy'] as const;
const accountKey = (user: string): string => `mysql.user ${user}@%`;
const procedureKey = (name: string): string => `mysql.procs ${name}`;

/**
 * Runs the agent's queries on the scripted mysqld. As in agent/host/sql-admin.ts, there are two connections for probes
 * and one each for pings, the replication channel and other work. Each is opened on demand, stays open, and runs one
 * query at a time.
 */
export class SimAdmin implements MysqldAdmin {
  readonly #agent: SimProcess;
  readonly #find: () => ScriptedMysqld | null;
  readonly #probes: readonly [Lane, Lane];
  readonly #ping: Lane;
  readonly #channel: Lane;
  readonly #work: Lane;
  readonly #aside: Lane;
  readonly #clock: Clock;
  #isQuick = false;
  #slowdown: () => number = () => 1;

  constructor(agent: SimProcess, find: () => ScriptedMysqld | null) {
    this.#agent = agent;
    this.#find = find;
    const clock = stretched(agent.clock, () => this.#slowdown());
    this.#clock = clock;
    this.#probes = [new Lane(agent, find, clock), new Lane(agent, find, clock)];
    this.#ping = new Lane(agent, find, clock);
    this.#channel = new Lane(agent, find, clock);
    this.#work = new Lane(agent, find, clock);
    this.#aside = new Lane(agent, find, clock);
  }

  allowFor(slowdown: () => number): void {
    this.#slowdown = slowdown;
  }

  async connect(): Promise<void> {
    await Promise.all([...this.#probes, this.#channel, this.#work].map((lane) => lane.connect()));
  }

  reset(): void {
    for (const lane of [...this.#probes, this.#ping, this.#channel, this.#work, this.#aside]) lane.destroy();
  }

  async probe(): Promise<Probe> {
    const lane = this.#probes.find((each) => !each.busy && each.open) ?? this.#probes.find((each) => !each.busy);
    if (lane === undefined) throw new PhxError('TIMEOUT', 'probe mysqld: two probes have not been answered');
    return (await this.#probeOn(lane))[0];
  }

  /** As in the real class, a quick mysqld gets both questions in one round trip on the channel's connection. */
  async regularProbe(withChannel: boolean, known: Channel | null): Promise<readonly [Probe, Channel | null]> {
    const separately = () => Promise.all([this.probe(), withChannel ? this.channel().catch(() => known) : known]);
    if (!this.#isQuick || this.#channel.busy || !this.#channel.open) return await separately();
    return await this.#probeOn(this.#channel).then(
      ([probe, channel]) => [probe, withChannel ? channel : known] as const,
      separately,
    );
  }

  async #probeOn(lane: Lane): Promise<readonly [Probe, Channel | null]> {
    const spare = this.#probes.find((each) => each !== lane && !each.busy && !each.open);
    spare?.connect().catch(() => {});
    this.#isQuick = false;
    const askedAt = this.#agent.clock.now();
    const deadlineMs = lane === this.#channel ? CHANNEL_MS_MAX : PROBE_MS_MAX;
    const [found, channel] = await lane.run(deadlineMs, ({ mysqld }) => [stateOf(mysqld), channelOf(mysqld)] as const);
    const answeredAt = this.#agent.clock.now();
    this.#isQuick = answeredAt - askedAt < QUICK_PROBE_MS;
    return [{ askedAt, answeredAt, ...found }, channel];
  }

  onStopsListening(listener: () => void): () => void {
    const listeners = this.#find()?.shutdownListeners;
    const tell = (): void => this.#agent.deliver(listener);
    listeners?.add(tell);
    return () => listeners?.delete(tell);
  }

  busyWriters(): Promise<readonly BusyWriter[]> | null {
    if (this.#probes.some((lane) => lane.busy || !lane.open)) return null;
    return this.#probes[1].run(PROBE_MS_MAX, ({ mysqld }) => [...mysqld.writers]);
  }

  ping(): Promise<void> {
    return this.#ping.run(PING_MS_MAX, () => {});
  }

  channel(): Promise<Channel | null> {
    return this.#channel.run(CHANNEL_MS_MAX, ({ mysqld }) => channelOf(mysqld));
  }

  async channelForWork(deadlineMs: number): Promise<Channel | null> {
    try {
      return await this.#work.run(deadlineMs, ({ mysqld }) => channelOf(mysqld));
    } catch (error) {
      this.#work.destroy();
      throw error;
    }
  }

  work(statements: readonly string[], deadlineMs: number): Promise<readonly (readonly Row[])[]> {
    return runOn(this.#work, statements, deadlineMs);
  }

  /** Only the statements of batched apply are run, because the scripted mysqld has no blockers, tables or events. */
  async runInBackground(statements: readonly string[], deadlineMs: number): Promise<readonly (readonly Row[])[]> {
    const modelled = statements.filter((sql) => /^(SET GLOBAL gtid_purged|(STOP|START) REPLICA IO_THREAD)/.test(sql));
    if (modelled.length > 0) await runOn(this.#aside, modelled, deadlineMs);
    return statements.map(() => []);
  }

  /** A query about something that the model lacks, such as tables, finds no rows. */
  ownConnection(): OwnConnection {
    const lane = new Lane(this.#agent, this.#find, this.#clock);
    return {
      run: async (statements, deadlineMs) => {
        const known = statements.filter((sql) => STATEMENTS.some(([pattern]) => pattern.test(sql)));
        const results = known.length === 0 ? [] : await runOn(lane, known, deadlineMs);
        return statements.map((sql) => results[known.indexOf(sql)] ?? []);
      },
      destroy: () => lane.destroy(),
    };
  }

  async canLogIn(deadlineMs: number): Promise<boolean> {
    const lane = new Lane(this.#agent, this.#find, this.#clock);
    try {
      await lane.connect(deadlineMs);
      return true;
    } catch {
      return false;
    } finally {
      lane.destroy();
    }
  }

  async waiters(): Promise<readonly Waiter[]> {
    const lane = this.#probes.find((each) => !each.busy);
    if (lane === undefined) return [];
    return await lane.run(PROBE_MS_MAX, ({ mysqld }) =>
      mysqld.commits.semiSync.waiting > 0 ? [{ user: 'app', host: 'localhost', statement: 'COMMIT' }] : [],
    );
  }
}

function channelOf({ replica, disk }: ScriptedMysqld): Channel | null {
  if (!replica.configured) return null;
  const { receiver, applier, error, batched } = replica;
  if (error !== CONFLICT) return { receiver, applier, error, batched, conflict: '' };
  const applierError = { gtid: replica.stoppedAt, table: '', event: '', errno: 1062, message: error };
  return {
    receiver,
    applier,
    error,
    batched,
    conflict: error,
    ...(disk.namesConflict && { applierError, batched: false }),
  };
}

async function runOn(lane: Lane, statements: readonly string[], deadlineMs: number): Promise<(readonly Row[])[]> {
  try {
    return await lane.run(deadlineMs, async (connection) => {
      const results: (readonly Row[])[] = [];
      for (const statement of statements) {
        await connection.mysqld.process.io('statement', connection.mysqld.times.statement(), () => {});
        results.push(await execute(connection.mysqld, statement, lane.variables));
      }
      return results;
    });
  } catch (error) {
    if (!(error instanceof SqlError)) lane.destroy();
    throw error;
  }
}

/** A connection that runs one query at a time, like the one in mysqld/host/connections/admin-connection.ts. */
class Lane {
  readonly #agent: SimProcess;
  readonly #find: () => ScriptedMysqld | null;
  readonly #clock: Clock;
  /** The session's variables. */
  variables = new Map<string, string>();
  #connection: Connection | null = null;
  #opening: Promise<Connection> | null = null;
  #busy = false;
  #generation = 0;

  constructor(agent: SimProcess, find: () => ScriptedMysqld | null, clock: Clock) {
    this.#clock = clock;
    this.#agent = agent;
    this.#find = find;
  }

  get busy(): boolean {
    return this.#busy;
  }

  get open(): boolean {
    return this.#connection !== null;
  }

  async connect(deadlineMs = CONNECT_MS_MAX): Promise<void> {
    await withDeadline(this.#clock, deadlineMs, 'log in to mysqld', this.#open());
  }

  async run<T>(deadlineMs: number, answer: (connection: Connection) => T | Promise<T>): Promise<T> {
    if (this.#busy) throw new PhxError('BUSY', 'ask mysqld: the previous statement has not finished');
    this.#busy = true;
    const generation = this.#generation;
    const ask = async (): Promise<T> => {
      try {
        const connection = await this.#open();
        return await connection.ask(() => answer(connection));
      } finally {
        if (generation === this.#generation) this.#busy = false;
      }
    };
    return await withDeadline(this.#clock, deadlineMs, 'ask mysqld', ask());
  }

  destroy(): void {
    this.#generation += 1;
    this.#busy = false;
    this.#connection?.close();
    this.#connection = null;
    this.#opening = null;
  }

  #open(): Promise<Connection> {
    if (this.#connection !== null) return Promise.resolve(this.#connection);
    const generation = this.#generation;
    this.#opening ??= this.#logIn().then(
      (connection) => {
        if (generation !== this.#generation) {
          connection.close();
          throw new PhxError('CANCELLED', 'log in to mysqld: given up');
        }
        connection.onClose(() => {
          if (this.#connection === connection) this.destroy();
        });
        this.variables = new Map();
        this.#connection = connection;
        this.#opening = null;
        return connection;
      },
      (error: unknown) => {
        if (generation === this.#generation) this.#opening = null;
        throw error;
      },
    );
    return this.#opening;
  }

  async #logIn(): Promise<Connection> {
    const down = (): Error => new PhxError('MYSQL_DOWN', 'ask mysqld: the connection is lost');
    const mysqld = await this.#agent.io('connect to mysqld', 0.05, this.#find);
    if (mysqld === null) throw new PhxError('MYSQL_DOWN', 'log in to mysqld: connection refused');
    try {
      return await Connection.open(mysqld, this.#agent, { name: 'phxsql_agent', privileged: true }, down);
    } catch (error) {
      if (!(error instanceof SqlError)) throw error;
      throw new PhxError('MYSQL_DOWN', `log in to mysqld: ${reasonOf(error)}`, { cause: error });
    }
  }
}

function stateOf(mysqld: ScriptedMysqld): Omit<Probe, 'askedAt' | 'answeredAt'> {
  const { semiSync } = mysqld.commits;
  const pinned = [...mysqld.changed].map(([name, value]) => `${name} is ${value}`);
  if (semiSync.off) pinned.push('Rpl_semi_sync_source_status is OFF');
  else if (semiSync.unacked > 0) pinned.push(`${semiSync.unacked} commits went without an ack`);
  return {
    gtidExecuted: mysqld.executed.toString(),
    superReadOnly: mysqld.superReadOnly,
    readOnly: mysqld.readOnly,
    offlineMode: mysqld.offlineMode,
    semiSync: { on: !semiSync.off, clients: mysqld.dumps.size, waiting: semiSync.waiting, acked: semiSync.acked },
    pinned: pinned.join(', '),
    syncBinlog: mysqld.syncBinlog,
  };
}

type Run = (mysqld: ScriptedMysqld, match: RegExpExecArray, session: Map<string, string>) => unknown;

/** Handles every statement that the agent uses. An unknown one is a gap in the model, not a bug in the agent. */
const STATEMENTS: readonly (readonly [RegExp, Run])[] = [
  [/^SET GLOBAL offline_mode = (ON|OFF)$/, (mysqld, [, to]) => mysqld.setOfflineMode(to === 'ON')],
  [
    /^SET GLOBAL super_read_only = ON$/,
    (mysqld, _, session) => mysqld.setReadOnly(lockWaitOf(session.get('lock_wait_timeout'))),
  ],
  [
    /^SET GLOBAL super_read_only = OFF$/,
    (mysqld) => {
      mysqld.superReadOnly = false;
    },
  ],
  [
    /^SET GLOBAL read_only = OFF$/,
    (mysqld) => {
      mysqld.readOnly = false;
      mysqld.superReadOnly = false;
    },
  ],
  [
    /^SET GLOBAL event_scheduler = (ON|OFF)$/,
    (mysqld, [, to]) => {
      mysqld.eventScheduler = to === 'ON';
    },
  ],
  [
    /^SET GLOBAL innodb_flush_log_at_trx_commit = ([12])$/,
    (mysqld, [, to]) => {
      mysqld.flushLog = to === '1' ? 1 : 2; // Earlier writes are flushed some time later.
    },
  ],
  [
    /^SET GLOBAL sync_binlog = ([01])$/,
    (mysqld, [, to]) => {
      mysqld.syncBinlog = Number(to);
    },
  ],
  [/^SET SESSION (\w+) = (\w+)$/, (_, [, name = '', to = ''], session) => session.set(name, to)],
  [
    /^SET GLOBAL gtid_purged = CONCAT\('\+', GTID_SUBTRACT\(IF\(GTID_SUBSET\('([^']*)', @@GLOBAL.gtid_executed\), '([^']*)', ''\)/,
    (mysqld, [, seen = '', holes = '']) => {
      if (!GtidSet.parse(seen).isSubsetOf(mysqld.executed)) return;
      mysqld.disk.engine.listAsExecuted(GtidSet.parse(holes), mysqld.kernel.now);
    },
  ],
  [
    /^SET GLOBAL read_only = ON$/,
    (mysqld, _, session) => {
      mysqld.disk.refusals += 1;
      return mysqld.setReadOnly(lockWaitOf(session.get('lock_wait_timeout')), false);
    },
  ],
  [/^SELECT DISTINCT PROCESSLIST_ID AS id/, () => []],
  [/^SELECT PROCESSLIST_ID AS id,\s+PROCESSLIST_INFO LIKE 'CLONE/, () => []],
  [
    /^SHOW BINARY LOGS$/,
    ({ disk }) =>
      disk.index.map((line) => ({ Log_name: nameOf(line), File_size: (disk.file(line)?.length ?? 0) * BYTE_SCALE })),
  ],
  [
    /^SHOW BINLOG EVENTS IN '(.*)' LIMIT 2$/,
    ({ disk }, [, name = '']) => {
      const scanner = new BinlogFileScanner();
      scanner.push(disk.file(name)?.bytes.subarray(0, 4096) ?? Buffer.alloc(0));
      return scanner.previousGtids ? [{ Event_type: 'Previous_gtids', Info: String(scanner.previousGtids) }] : [];
    },
  ],
  [
    /^PURGE BINARY LOGS TO '(.*)'$/,
    ({ disk, dumps }, [, name = '']) => {
      // MySQL keeps a file that a dump thread still reads.
      const kept = [name, ...[...dumps].map((dump) => dump.file)];
      for (const line of disk.index.splice(
        0,
        disk.index.findIndex((each) => kept.includes(nameOf(each))),
      )) {
        disk.files.delete(nameOf(line));
        disk.purgedFiles += 1;
      }
    },
  ],
  [/^STOP REPLICA$/, (mysqld) => mysqld.replica.stop()],
  [/^RESET REPLICA ALL$/, (mysqld) => mysqld.replica.reset()],
  [/^CHANGE REPLICATION SOURCE TO .*SOURCE_AUTO_POSITION = 1/, (mysqld) => mysqld.replica.change()],
  [/^STOP REPLICA IO_THREAD$/, (mysqld) => mysqld.replica.stopReceiver()],
  [
    /^START REPLICA(?:(?: IO_THREAD)? USER = '(\w+)'|$)/,
    (mysqld, [, user]) => mysqld.replica.start(user === BATCH_USER),
  ],
  [/^FLUSH LOCAL ENGINE LOGS$/, (mysqld) => mysqld.disk.engine.flush()],
  [/^FLUSH LOCAL BINARY LOGS$/, (mysqld) => mysqld.commits.rotate()],
  [
    /^SELECT user, account_locked AS locked,/,
    (mysqld) => {
      const [kills, admin] = [KILL_PROCEDURES, ADMIN_PROCEDURES].map(
        (names) => names.filter((name) => mysqld.read(procedureKey(name)) === 'Y').length,
      );
      return ACCOUNTS.flatMap((user) => {
        const locked = mysqld.read(accountKey(user));
        return locked === undefined ? [] : [{ user, locked, unfinished: Number(locked === 'Y'), kills, admin }];
      });
    },
  ],
  [
    /^DROP (?:PROCEDURE|FUNCTION) IF EXISTS mysql\.(\w+)$/,
    (mysqld, [, name = '']) => mysqld.write({ [procedureKey(name)]: 'N' }),
  ],
  [
    /^CREATE (?:PROCEDURE|FUNCTION) mysql\.(\w+) /,
    (mysqld, [, name = '']) => mysqld.write({ [procedureKey(name)]: 'Y' }),
  ],
  [/^SET GLOBAL (partial_revokes|innodb_strict_mode) |@@GLOBAL.partial_revokes AS/, () => []],
  [/^SELECT SCHEMA_NAME /, () => []],
  [/^WITH RECURSIVE privileged /, () => []],
  [/^SELECT PRIVILEGE_TYPE AS name FROM information_schema/, () => []],
  [
    /^CREATE USER IF NOT EXISTS '(\w+)'@'%'/,
    (mysqld, [, user = '']) => mysqld.write({ [accountKey(user)]: 'Y' }, { acl: true }),
  ],
  [/^(GRANT|REVOKE) /, (mysqld) => mysqld.write({}, { acl: true })],
  [
    /^ALTER USER '(\w+)'@'%' ACCOUNT UNLOCK/,
    (mysqld, [, user = '']) => mysqld.write({ [accountKey(user)]: 'N' }, { acl: true }),
  ],
  [
    /^SELECT PROCESSLIST_ID AS id, PROCESSLIST_USER AS user FROM performance_schema\.threads/,
    (mysqld, { input }) =>
      [...mysqld.attached.values()]
        .filter(({ user }) => !input.includes(`'${user}'`))
        .map(({ id, user }) => ({ id, user })),
  ],
  [/^SELECT THREAD_ID FROM .*event_worker/, () => []],
  [/^SELECT (EVENT_SCHEMA |.*IMMEDIATE_COMMIT_TIMESTAMP)/, () => []],
  [/^SELECT COUNT\(\*\) AS `schemas`/, ({ disk }) => [{ schemas: disk.engine.rows.size }]],
  [/^SELECT 'WAITER' AS kind/, () => []],
  [/^SELECT OBJECT_TYPE AS kind/, () => []],
  [/^KILL (\d+)$/, (mysqld, [, id]) => mysqld.killSession(Number(id))],
];

async function execute(mysqld: ScriptedMysqld, sql: string, session: Map<string, string>): Promise<readonly Row[]> {
  for (const [pattern, run] of STATEMENTS) {
    const match = pattern.exec(sql);
    if (match === null) continue;
    mysqld.kernel.trace(mysqld.process.name, () => sql.slice(0, 80));
    const result = await run(mysqld, match, session);
    return Array.isArray(result) ? (result as Row[]) : [];
  }
  mysqld.kernel.fail(new Error(`the scripted mysqld does not know: ${sql}`));
  throw new SqlError(1064, `You have an error in your SQL syntax near '${sql.slice(0, 40)}'`);
}

const lockWaitOf = (seconds: string | undefined): number | null =>
  seconds === undefined || seconds === 'DEFAULT' ? null : Number(seconds) * 1000;
