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

export type InternalAccount = keyof typeof INTERNAL_ACCOUNTS;

/** The password has 32 hex digits, which is the most that MySQL accepts for a replication channel. */
export function internalPassword(clusterSecret: string, account: InternalAccount): string {
  return createHmac('sha256', clusterSecret).update(`mysql account ${account}`).digest('hex').slice(0, 32);
}

/** The other passwords that the account may have while the secret is being replaced. */
export function otherPasswords(security: Pick<Security, 'otherSecrets'>, account: InternalAccount): readonly string[] {
  return (security.otherSecrets ?? []).map((secret) => internalPassword(secret, account));
}

/** The bearer token that peers and components present with every RPC. */
export function rpcToken(clusterSecret: string): string {
  return createHmac('sha256', clusterSecret).update('rpc').digest('hex');
}
