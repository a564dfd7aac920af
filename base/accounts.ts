import { createHmac } from 'node:crypto';
import type { Security } from './topology.ts';

/** MySQL accounts that belong to the cluster itself. Their passwords follow from the cluster secret, equal on all nodes. */
export const INTERNAL_ACCOUNTS = {
  /** All privileges, local socket only. */
  agent: 'phxsql_agent',
  /** Reads the master's binlog as its one semi-sync replica, local socket only. */
  sync: 'phxsql_sync',
  /** What replicas and CDC clients use towards the dump server of binlogsvr; exists in no mysqld. */
  replica: 'phxsql_repl',
  /** What a node copies its data with from another node's mysqld (CLONE): BACKUP_ADMIN, from anywhere. */
  clone: 'phxsql_clone',
  /** What `phxsql verify` reads every node's tables with: SELECT, from anywhere. */
  verify: 'phxsql_verify',
  /** The statement-aware port reads an account's row in mysql.user with it, before it reuses a client's password. */
  proxy: 'phxsql_proxy',
} as const;

/**
 * The user name under which a node's own mysqld logs in to the dump server to ask for batches. It has the password of `replica`. The
 * name travels with the channel, so it is still right when mysqld reconnects by itself.
 */
export const BATCH_USER = 'phxsql_batch';

export type InternalAccount = keyof typeof INTERNAL_ACCOUNTS;

/** 32 hex digits: MySQL takes no longer password for a replication channel. */
export function internalPassword(clusterSecret: string, account: InternalAccount): string {
  return createHmac('sha256', clusterSecret).update(`mysql account ${account}`).digest('hex').slice(0, 32);
}

/** What an account may be known by elsewhere while the secret is being replaced. */
export function otherPasswords(security: Pick<Security, 'otherSecrets'>, account: InternalAccount): readonly string[] {
  return (security.otherSecrets ?? []).map((secret) => internalPassword(secret, account));
}

/** What peers and components present as bearer of an RPC. */
export function rpcToken(clusterSecret: string): string {
  return createHmac('sha256', clusterSecret).update('rpc').digest('hex');
}
