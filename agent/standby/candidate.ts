/** Says when a replica must restart its mysqld with log_replica_updates=ON before it may become master. */
import { ruleHolds } from '../../base/rules.ts';
import type { Probe } from '../../mysqld/mysqld-admin.ts';
import { sourceIn } from '../../mysqld/standby-source.ts';
import type { View } from '../../proto/binlogsvr-types.ts';
import { xaUnlogged } from '../mysqld/xa.ts';

/** Returns what this mysqld would commit as master without logging it, or null. */
export function unloggedAsMaster(probe: Probe, view: View): string | null {
  const follows = probe.logsReplicated !== true && (sourceIn(view)?.promoting === false || !!view.sites?.nextSource);
  if (follows && ruleHolds('standby-logs-its-source')) return "a standby's master must log what its source sends";
  return ruleHolds('campaign-logs-xa') ? xaUnlogged(probe, view) : null;
}
