/*
 * A logging replica writes what it replicates to its own binlog, so as master it logs the outcome of the XA transactions
 * that it prepared as a replica (xa.ts). By default a candidate becomes one with a restart, and serves no client until
 * it is master. With `[replication] log_replica_updates` every mysqld starts as one, and serves reads.
 *
 * Its appliers would wait for acks, so semi-sync is off until it is promoted. A client's statement that gets past
 * super_read_only therefore commits at once (docs/SCHEDULES.md 14). The log lacks its GTID, so the node cannot become
 * master and is re-cloned.
 */

import { ruleHolds } from '../../base/rules.ts';
import { SEMI_SYNC } from '../../mysql/restrictions/mysql-settings.ts';
import type { StartOptions } from '../../mysqld/mysqld-server.ts';
import { FRESH_FILE } from '../mysqld/replica-channel.ts';
import type { AgentContext } from '../shared/context.ts';

/**
 * Returns how mysqld is to be started. `forXa` is set if prepared XA transactions are the reason for this start.
 *
 * The log may hold numbers of the old server_uuid that mysqld has not executed yet, as after a restore of its disk. A
 * client's statement would take the first of them, and the applier would then skip the log's transaction unnoticed.
 */
export function startOptions({ options, server }: AgentContext, forXa: boolean): StartOptions {
  const logsReplicated = forXa || options.logReplicaUpdates === true;
  if (!logsReplicated || !ruleHolds('logging-replica-has-new-uuid')) return { logsReplicated };
  return { logsReplicated, serverUuid: server.binlog.freshUuid() };
}

/**
 * Returns the statements with which a logging replica's promotion begins. They must have run before the marker of an
 * unsynced master is written. A crash during a rotation is noticed only behind the master's own transactions
 * (recovery/unlisted-commits.ts), so the file with the replicated ones is closed while the binlog is still synced.
 * It also saves sync from waiting while mysqld reads through that file.
 */
export function beginPromotionStatements(): readonly string[] {
  const rotation = ruleHolds('logging-replica-rotates-before-marker') ? FRESH_FILE : [];
  return ['SET GLOBAL offline_mode = ON', ...rotation, `SET GLOBAL ${SEMI_SYNC} = ON`];
}
