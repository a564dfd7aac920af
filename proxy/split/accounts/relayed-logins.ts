/** Applies address-rule.ts to a relayed port, which has to decide before it knows the client's name. */

import { isIP } from 'node:net';
import { PhxError } from '../../../base/errors.ts';
import type { FailedLogin } from '../../../base/failed-logins.ts';
import type { Clock, Logger } from '../../../base/ports.ts';
import { isLoopback } from '../../../base/topology.ts';
import {
  type AccountName,
  ALLOWS_LOGIN,
  getsSameAccount,
  HAS_FOREIGN_PLUGIN,
  matchAccounts,
  separatingHosts,
} from '../../../mysql/account-match.ts';
import { CHARSET_UTF8MB4 } from '../../../mysql/protocol/capabilities.ts';
import { parseErr } from '../../../mysql/protocol/result.ts';
import { RESULT_ROWS_MAX } from '../../../mysql/protocol/result-reader.ts';
import type { Logins } from '../../net/logins.ts';
import type { AccountGuard, Destination, LoginName, RelayPlan, SessionWatch } from '../../relay/account-guard.ts';
import type { Backend } from '../../routing/view.ts';
import { type OwnAnswer, ServerRefused } from '../connections/server-connection.ts';
import type { AccountLookup, Separation } from './account-lookup.ts';
import { ACCOUNTS_UNREADABLE, accessDenied, matchedAddress } from './address-rule.ts';
import { LOGIN_ERROR, portError } from './login-errors.ts';

/** Open sessions learn of a new account within this time. */
const WATCH_MS = 1000;
/** A mysqld on loopback can be dialled from here, so that it does not take the client for one of 127.0.0.1. */
const OTHER_SOURCE = '127.0.0.254';

/** An account with a certificate, a second factor or a foreign plugin works only through a relay. */
const NEEDS_RELAY_SQL = `SELECT 1 FROM mysql.user WHERE ${ALLOWS_LOGIN} AND (ssl_type IN ('X509', 'SPECIFIED')
  OR ${HAS_FOREIGN_PLUGIN} OR User_attributes->'$.multi_factor_authentication' IS NOT NULL) LIMIT 1`;
const COUNTS_FAILURES_SQL = `SELECT 1 FROM mysql.user
  WHERE ${ALLOWS_LOGIN} AND User_attributes->'$.Password_locking' IS NOT NULL LIMIT 1`;
const BOUND_ACCOUNTS_SQL = `SELECT User, Host, ${ALLOWS_LOGIN} FROM mysql.user WHERE User = ''
  OR User IN (SELECT User FROM mysql.user WHERE Host NOT IN ('%', 'localhost')) LIMIT ${RESULT_ROWS_MAX + 1}`;
const userSql = (connectionId: number): string =>
  `SELECT PROCESSLIST_USER FROM performance_schema.threads WHERE THREAD_ID = PS_THREAD_ID(${connectionId}) LIMIT 1`;

const ONLY_MASTER_KNOWS =
  'only the master knows whether FAILED_LOGIN_ATTEMPTS has blocked an account, and this connection is passed ' +
  'through to a replica. Use the read-write port, or an address that is not in [proxy] ro_pass_through_from.';

export type RelayedLoginsOptions = Readonly<{
  accounts: AccountLookup;
  logins: Logins;
  clock: Clock;
  log: Logger;
}>;

type Path = Destination & Readonly<{ sourceAddress?: string }>;
type Watched = { readonly path: Path; isRestricted: boolean };

/**
 * A client is relayed if no host of an account tells its address from the proxy's. Otherwise it is handed over, so that
 * it can be told why a login is refused. That would lock out accounts that need a relay. So if there are any, the client
 * is still relayed as long as MySQL itself refuses each name for which the two addresses differ.
 */
export class RelayedLogins implements AccountGuard {
  readonly #options: RelayedLoginsOptions;
  readonly #watched = new Set<Watched>();
  #isWatching = false;

  constructor(options: RelayedLoginsOptions) {
    this.#options = options;
  }

  noteFailure(login: FailedLogin): void {
    this.#options.logins.failed.note(this.#options.log, { ...login, address: matchedAddress(login.address) });
  }

  plan(destination: Destination): Promise<RelayPlan> | null {
    const { target, isMaster, clientAddress } = destination;
    if (isMaster && !this.#options.accounts.mustJudge(target, clientAddress)) return null;
    return this.#plan(destination).catch((error: unknown) => {
      if (!(error instanceof PhxError)) throw error;
      const isFull = error instanceof ServerRefused && error.errno === LOGIN_ERROR.TOO_MANY_CONNECTIONS;
      return { kind: isFull ? 'full' : 'unreachable', reason: error.message };
    });
  }

  async #plan(destination: Destination): Promise<RelayPlan> {
    const { target } = destination;
    let path: Path = destination;
    if (await this.#isSeparated(path)) {
      if ((await this.#read(target, NEEDS_RELAY_SQL)).length === 0) return { kind: 'hand over' };
      if (await this.#exposesAccount(path)) {
        path = { ...destination, sourceAddress: OTHER_SOURCE };
        const hasOtherSource = isLoopback(target.host) && isIP(target.host) === 4;
        if (!hasOtherSource || (await this.#exposesAccount(path))) return { kind: 'hand over' };
      }
    }
    const watched = { path, isRestricted: await this.#mayMissBlocks(path) };
    return { ...path, kind: 'relay', watch: (connectionId) => this.#watch(watched, connectionId) };
  }

  async #separation({ target, clientAddress, sourceAddress }: Path): Promise<Separation> {
    const separation = await this.#options.accounts.separation(target, clientAddress, sourceAddress);
    if (separation === null) throw unreadable();
    return separation;
  }

  async #isSeparated(path: Path): Promise<boolean> {
    const mustJudge = this.#options.accounts.mustJudge(path.target, path.clientAddress);
    return mustJudge && (await this.#separation(path)).hosts.length > 0;
  }

  /** Whether MySQL would let the client into an account that its own address would not get. */
  async #exposesAccount(path: Path): Promise<boolean> {
    const [{ client, seen }, rows] = await Promise.all([
      this.#separation(path),
      this.#read(path.target, BOUND_ACCOUNTS_SQL),
    ]);
    const accounts = rows.map(([user, host, usable]) => ({
      user: user ?? '',
      host: host ?? '',
      isUsable: usable === '1',
    }));
    const byUser = Map.groupBy(accounts, ({ user }) => user);
    const anonymous = byUser.get('') ?? [];
    const areSeparated = (some: readonly AccountName[]): boolean =>
      separatingHosts(
        some.map(({ host }) => host),
        client,
        seen,
      ).length > 0;
    // An anonymous account can take the place of any other.
    if (areSeparated(anonymous)) return true;
    return byUser.entries().some(([user, named]) => {
      if (!areSeparated(named)) return false;
      const all = [...named, ...anonymous];
      return !getsSameAccount(all, user, client, seen) && matchAccounts(all, user, seen).some((each) => each.isUsable);
    });
  }

  async #mayMissBlocks({ target, isMaster }: Path): Promise<boolean> {
    return !isMaster && ((await this.#options.accounts.query(target, COUNTS_FAILURES_SQL))?.length ?? 0) > 0;
  }

  async #read(target: Backend, sql: string): Promise<OwnAnswer['rows']> {
    const rows = await this.#options.accounts.query(target, sql);
    if (rows === null) throw unreadable();
    return rows;
  }

  #watch(watched: Watched, connectionId: number | null): SessionWatch {
    this.#watched.add(watched);
    if (!this.#isWatching) this.#watchLater();
    const { path } = watched;
    let acceptedUser: string | null = null;
    return {
      get isRestricted() {
        return watched.isRestricted;
      },
      refusalOf: async (name) => {
        const refusal = await this.#refusalOf(path, name).catch(unanswered);
        return this.#logged(path, name?.user, refusal);
      },
      refusalOfCurrentUser: async () => {
        try {
          const user = (await this.#read(path.target, userSql(connectionId ?? 0)))[0]?.[0] ?? null;
          if (user === null || user === acceptedUser) return null;
          const refusal = await this.#refusalOf(path, { user, charset: CHARSET_UTF8MB4, hasPassword: true });
          if (refusal === null) acceptedUser = user;
          return this.#logged(path, user, refusal);
        } catch (error) {
          // A server that is too busy to answer must not cost a session whose user was right a moment ago.
          return acceptedUser === null ? this.#logged(path, undefined, unanswered(error)) : null;
        }
      },
      close: () => this.#watched.delete(watched),
    };
  }

  async #refusalOf(path: Path, name: LoginName | null): Promise<Buffer | null> {
    const { target, isMaster, clientAddress, sourceAddress } = path;
    const { refusal, candidates } = await this.#options.accounts.judge(target, name, clientAddress, sourceAddress);
    if (refusal !== null || isMaster) return refusal;
    const mayBeBlocked = candidates?.some(({ countsFailures }) => countsFailures) ?? (await this.#mayMissBlocks(path));
    return mayBeBlocked ? accessDenied(name, clientAddress, ONLY_MASTER_KNOWS) : null;
  }

  #logged({ clientAddress }: Path, user: string | undefined, refusal: Buffer | null): Buffer | null {
    if (refusal === null) return null;
    const { errno, message: reason } = parseErr(refusal);
    this.noteFailure({ address: clientAddress, ...(user === undefined ? {} : { user }), errno, reason });
    return refusal;
  }

  #watchLater(): void {
    this.#isWatching = this.#watched.size > 0;
    if (this.#isWatching) this.#options.clock.after(WATCH_MS, () => void this.#lookAgain());
  }

  /** All sessions share the same few queries. One that fails leaves them as they were. */
  async #lookAgain(): Promise<void> {
    const alike = Map.groupBy(this.#watched, ({ path }) =>
      [path.target.node, path.isMaster, path.clientAddress, path.sourceAddress].join(),
    );
    await Promise.allSettled(
      alike.values().map(async (sessions) => {
        const { path } = sessions[0]!;
        const isExposed = (await this.#isSeparated(path)) && (await this.#exposesAccount(path));
        const isRestricted = isExposed || (await this.#mayMissBlocks(path));
        for (const session of sessions) session.isRestricted = isRestricted;
      }),
    );
    this.#watchLater();
  }
}

const unreadable = (): PhxError => new PhxError('UNAVAILABLE', parseErr(ACCOUNTS_UNREADABLE).message);

function unanswered(error: unknown): Buffer {
  if (!(error instanceof PhxError)) throw error;
  return portError(LOGIN_ERROR.SHUTDOWN, '08S01', `cannot check the account: ${error.message}`);
}
