/** The names of the cluster's own MySQL accounts, and the credentials that are derived from its secret. */
import { createHmac } from 'node:crypto';
import type { Security } from './topology.ts';

/** Every node derives the same passwords for these accounts from the cluster's secret. */
export const INTERNAL_ACCOUNTS = {
  /** The agent's account has all privileges, and can log in through the local socket only. */
  agent: 'phxsql_agent',
  /** Sync reads the master's binlog with it, as the only semi-sync replica, through the local socket only. */
  sync: 'phxsql_sync',
  /** Replicas and CDC clients log in to the dump port with it. It exists in no mysqld. */
  replica: 'phxsql_repl',
  /** A node clones another node's data with it. It has BACKUP_ADMIN and can log in from any host. */
  clone: 'phxsql_clone',
  /** `phxsql verify` reads the tables of every node with it. It has SELECT and can log in from any host. */
  verify: 'phxsql_verify',
  /** The statement-aware port reads an account's row in mysql.user with it, before it reuses a client's password. */
  proxy: 'phxsql_proxy',
} as const;

/**
 * The user name under which a node's own mysqld logs in to the dump server to ask for batches. It has the password of
 * `replica`. The name is stored with the channel, so it is still right when mysqld reconnects by itself.
 */
export const BATCH_USER = 'phxsql_batch';

/**
 * An account that has been granted this role may read the log at a dump port. The role has no privileges, so no mysqld
 * lets such an account read its own binlog. It is a role because an account cannot grant one to itself.
 */
export const CDC_ROLE = 'phxsql_cdc';

/** Run in a client's own session, this returns a number above 0 if the client's account may read the log. */
export const MAY_READ_LOG_SQL = `SELECT COUNT(*) FROM information_schema.APPLICABLE_ROLES
  WHERE ROLE_NAME = '${CDC_ROLE}' AND ROLE_HOST = '%'`;

const CDC_HOLD_PREFIX = 'cdc:';

/** The name of the hold that keeps the log for a CDC account. */
export const holdOfCdcAccount = (user: string): string => `${CDC_HOLD_PREFIX}${user}`;

/** Returns null for the hold of another kind of reader. */
export const cdcAccountOfHold = (name: string): string | null =>
  name.startsWith(CDC_HOLD_PREFIX) ? name.slice(CDC_HOLD_PREFIX.length) : null;

export type InternalAccount = keyof typeof INTERNAL_ACCOUNTS;

/** The password has 32 hex digits, which is the most that MySQL accepts for a replication channel. */
export function internalPassword(clusterSecret: string, account: InternalAccount): string {
  return createHmac('sha256', clusterSecret).update(`mysql account ${account}`).digest('hex').slice(0, 32);
}

/** The other passwords that the account may have while the secret is being replaced. */
export function otherPasswords(security: Pick<Security, 'otherSecrets'>, account: InternalAccount): readonly string[] {
  return (security.otherSecrets ?? []).map((secret) => internalPassword(secret, account));
}

type Secrets = Pick<Security, 'clusterSecret' | 'otherSecrets'>;
type InternalLogin = Readonly<{ user: string; password: string; others: readonly string[] }>;

/** An account with the passwords to try if the first is refused. */
export function internalLogin(security: Secrets, account: InternalAccount): InternalLogin {
  const password = internalPassword(security.clusterSecret, account);
  return { user: INTERNAL_ACCOUNTS[account], password, others: otherPasswords(security, account) };
}

export const agentLogin = (security: Secrets): InternalLogin => internalLogin(security, 'agent');

/** The bearer token that peers and components present with every RPC. */
export function rpcToken(clusterSecret: string): string {
  return createHmac('sha256', clusterSecret).update('rpc').digest('hex');
}
