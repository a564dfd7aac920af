/**
 * Undoes what the source's account statements must not do to a standby cluster.
 *
 * Those statements are replicated, because applications need their accounts after a promotion, and MySQL cannot filter
 * them by account. A source that is a PhxSQL cluster has service accounts of the same names, and gives them new
 * passwords when its secret is replaced. Any source can grant a privilege that would bypass the log.
 */
import { internalPassword, otherPasswords } from '../../base/accounts.ts';
import type { Logger } from '../../base/ports.ts';
import type { Security } from '../../base/topology.ts';
import { passwordStatements } from '../../mysqld/accounts/accounts.ts';
import { hashMatches } from '../../mysqld/accounts/password-hash.ts';
import { CLUSTER_ACCOUNTS } from '../../mysqld/accounts/service-accounts.ts';
import { findRevocations } from '../../mysqld/datadir/adoption.ts';
import type { Query, Row } from '../../mysqld/mysqld-admin.ts';
import { sqlText } from '../../mysqld/sql-text.ts';

const HASHES_SQL = `SELECT /*+ SET_VAR(lock_wait_timeout = 1) */ User AS user, Host AS host,
    CAST(authentication_string AS CHAR) AS hash
  FROM mysql.user WHERE User IN (${CLUSTER_ACCOUNTS.map(({ user }) => sqlText(user)).join(', ')}) ORDER BY 1, 2`;

/** Every statement goes through the log, so the replicas follow. */
export class StandbyAccounts {
  readonly #security: Security;
  readonly #log: Logger;
  /** The hashes that were last found to be right. Checking one costs thousands of rounds. */
  #checked = '';

  constructor(security: Security, log: Logger) {
    this.#security = security;
    this.#log = log;
  }

  async restorePasswords(query: Query): Promise<void> {
    const rows = await query(HASHES_SQL);
    const hashes = JSON.stringify(rows);
    if (hashes === this.#checked) return;
    if (rows.every((row) => this.#fits(row))) {
      this.#checked = hashes;
      return;
    }
    for (const statement of passwordStatements(this.#security)) await query(statement);
    this.#log.event('recovery', "restored the passwords of the cluster's accounts, which the source had replaced", {});
  }

  async revokePrivileges(query: Query, privilegedAccounts?: readonly string[]): Promise<void> {
    for (const { grantee, taken, statements } of await findRevocations(query, privilegedAccounts)) {
      for (const statement of statements) await query(statement);
      this.#log.event('recovery', 'revoked privileges that the source had granted, which could bypass the log', {
        grantee,
        taken,
      });
    }
  }

  #fits(row: Row): boolean {
    const login = CLUSTER_ACCOUNTS.find(({ user, host }) => user === row['user'] && host === row['host'])?.login;
    if (login === undefined || login === null) return true;
    const passwords = [internalPassword(this.#security.clusterSecret, login), ...otherPasswords(this.#security, login)];
    return passwords.some((password) => hashMatches(String(row['hash']), password));
  }
}
