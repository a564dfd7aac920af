import { setTimeout as pause } from 'node:timers/promises';
import type { Connection } from 'mysql2/promise';
import { reasonOf } from '../../base/errors.ts';
import { connectToMysql } from '../../base/system/mysql-connection.ts';
import type { ChaosTarget, Endpoint, PortKind } from './target.ts';

// This file holds the MySQL connection of a chaos client, and decides whether a failed statement may have taken effect.

/** A step of an operation failed. With 'fail' it certainly had no effect, and with 'info' its effect is unknown. */
export class StepFailed extends Error {
  override readonly name = 'StepFailed';
  readonly outcome: 'fail' | 'info';

  constructor(outcome: 'fail' | 'info', message: string, cause?: unknown) {
    super(message, cause === undefined ? undefined : { cause });
    this.outcome = outcome;
  }
}

/**
 * If mysqld answers a COMMIT or an autocommit statement with one of these errors, the statement certainly had no effect
 * (see the server error reference). Any other error, and any lost connection, leaves the result unknown. That includes
 * 1053 and 1317, which can arrive while the commit is waiting.
 */
const DID_NOT_HAPPEN: ReadonlySet<number> = new Set([
  1050, // table exists
  1051, // unknown table
  1054, // unknown column
  1060, // duplicate column
  1062, // duplicate key
  1064, // syntax
  1091, // cannot drop: does not exist
  1146, // no such table
  1205, // lock wait timeout: the statement was rolled back
  1213, // deadlock, or a lost master on the statement-aware port: the transaction was rolled back
  1290, // --super-read-only: refused before anything is logged
  1792, // in a read-only transaction
  1836, // read-only mode
  3100, // a replication hook refused the commit: it was rolled back
  3101, // Group Replication's certification failed: the transaction was rolled back
]);
/** The connection stays usable after these errors. */
const SOFT: ReadonlySet<number> = new Set([1050, 1051, 1054, 1060, 1062, 1091, 1146, 1205, 1213, 3101]);

/**
 * 'none' marks a statement that cannot take effect by itself: a read, or a statement in a transaction whose COMMIT has
 * not been sent.
 */
export type Effect = 'none' | 'commit';

/** Decides whether a statement that got `error` certainly failed or has an unknown result. This function is pure. */
export function outcomeOf(error: unknown, effect: Effect): 'fail' | 'info' {
  if (effect === 'none') return 'fail';
  const errno = errnoOf(error);
  return errno !== null && DID_NOT_HAPPEN.has(errno) ? 'fail' : 'info';
}

function errnoOf(error: unknown): number | null {
  const errno = (error as { errno?: unknown } | null)?.errno;
  const sqlState = (error as { sqlState?: unknown } | null)?.sqlState;
  // A lost connection has a negative errno from the operating system, and no SQL state.
  return typeof errno === 'number' && errno > 0 && typeof sqlState === 'string' ? errno : null;
}

const ANSWER_MS_MAX = 20_000;
const CONNECT_MS_MAX = 12_000;

/**
 * A client's connection to one kind of port. The client tries its home node first, and moves to the next node if it
 * cannot connect. After a lost connection it starts at its home node again. If clients moved on after every loss, they
 * would gather on one node, and if that node froze, none of them would notice that a master is available.
 * A direct link to a mysqld (kind `node`) never moves to another node.
 */
export class Link {
  readonly #target: ChaosTarget;
  readonly #kind: PortKind;
  readonly #begin: readonly string[];
  readonly #database: string | undefined;
  readonly #home: number;
  #at: number;
  #connection: Connection | null = null;
  #port = '';

  /**
   * `home` selects the node whose port is tried first. For the kind `node`, it is the id of the node to connect to.
   * `begin` holds the statements that each new connection runs first.
   */
  constructor(target: ChaosTarget, kind: PortKind, home: number, begin: readonly string[], database?: string) {
    this.#target = target;
    this.#kind = kind;
    this.#home = home;
    this.#at = home;
    this.#begin = begin;
    this.#database = database;
  }

  get connected(): boolean {
    return this.#connection !== null;
  }

  /** The port of the latest connection, such as `rw:2`. */
  get port(): string {
    return this.#port;
  }

  /**
   * Connects if necessary. On a target without proxies, a port leads to one fixed server, which may no longer have the
   * right role. The link then drops the connection, as a router would.
   * @returns whether a new connection was made
   * @throws StepFailed with the outcome 'fail'
   */
  async open(): Promise<boolean> {
    const endpoints = this.#target.endpoints(this.#kind);
    const still = endpoints.some(({ kind, node }) => `${kind}:${node}` === this.#port);
    if (this.#connection !== null && still) return false;
    this.drop();
    const endpoint: Endpoint | undefined =
      this.#kind === 'node'
        ? endpoints.find(({ node }) => node === this.#at)
        : endpoints.at(this.#at % Math.max(1, endpoints.length));
    if (endpoint === undefined) throw new StepFailed('fail', `no ${this.#kind} port is known`);
    const { host, port, node } = endpoint;
    const { tlsAt, ...account } = this.#target.credentials;
    let connection: Connection | null = null;
    try {
      connection = await connectToMysql({
        host,
        port,
        ...account,
        ...tlsAt?.(host, port),
        connectTimeout: CONNECT_MS_MAX,
        supportBigNumbers: true,
        ...(this.#database === undefined ? {} : { database: this.#database }),
      });
      for (const statement of this.#begin) await within(ANSWER_MS_MAX, connection.query(statement));
      this.#connection = connection;
      this.#port = `${this.#kind}:${node}`;
      return true;
    } catch (error) {
      connection?.destroy();
      if (this.#kind !== 'node') this.#at += 1;
      throw new StepFailed('fail', `connect to ${this.#kind}:${node}: ${reasonOf(error)}`, error);
    }
  }

  /** @throws StepFailed */
  async query<T = Record<string, unknown>>(sql: string, values: readonly unknown[], effect: Effect): Promise<T> {
    if (this.#connection === null) throw new StepFailed('fail', 'not connected');
    try {
      const [rows] = await within(ANSWER_MS_MAX, this.#connection.query(sql, [...values]));
      return rows as T;
    } catch (error) {
      if (!SOFT.has(errnoOf(error) ?? 0)) this.drop();
      throw new StepFailed(outcomeOf(error, effect), reasonOf(error), error);
    }
  }

  drop(): void {
    if (this.#connection === null) return;
    this.#connection.destroy();
    this.#connection = null;
    this.#at = this.#home;
  }
}

async function within<T>(ms: number, work: Promise<T>): Promise<T> {
  const stop = new AbortController();
  try {
    return await Promise.race([
      work,
      pause(ms, undefined, { signal: stop.signal }).then(() => {
        throw new Error(`no answer in ${ms} ms`);
      }),
    ]);
  } finally {
    stop.abort();
    work.catch(() => {});
  }
}
