// The system variables by which all dump ports of a cluster look like one source.

import type { GtidSet } from '../../mysql/gtid/gtid-set.ts';
import type { SourceVariables } from '../../mysql/source/relay-interface.ts';

export type SourceFacts = Readonly<{
  serverId: number;
  serverUuid: string;
  /** The transactions that binlog clients can no longer get from this node. */
  purged: GtidSet;
  /** The cluster's name. */
  hostname?: string | undefined;
  port?: number | undefined;
  /** How long the log keeps a transaction. */
  keepMs?: number | undefined;
}>;

/** Returns the variables that describe the log and the cluster. A mysqld would answer them for itself and its binlog. */
export function sourceVariables(facts: SourceFacts): SourceVariables {
  const { serverId, serverUuid, purged, hostname, port, keepMs } = facts;
  return {
    server_id: serverId,
    server_uuid: serverUuid,
    ...(hostname === undefined ? {} : { hostname }),
    ...(port === undefined ? {} : { port }),
    ...(keepMs === undefined ? {} : { binlog_expire_logs_seconds: Math.round(keepMs / 1000) }),
    gtid_purged: purged.toString(),
    log_bin: true,
    // The log holds the transactions of every master.
    log_replica_updates: true,
    log_slave_updates: true,
    // A client that found semi-sync enabled would expect its headers in the stream.
    rpl_semi_sync_source_enabled: false,
    rpl_semi_sync_master_enabled: false,
  };
}
