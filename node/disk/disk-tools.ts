// Serves the calls of `phxsql disk` on a node.

import { agentLogin } from '../../base/accounts.ts';
import type { Logger } from '../../base/ports.ts';
import { systemClock as clock } from '../../base/system/system-clock.ts';
import type { DiskTools } from '../../binlogsvr/api/rpc-server.ts';
import type { NodeServices } from '../../binlogsvr/node-services.ts';
import type { NodeConfig } from '../../config/config.ts';
import { purgeBinlogs } from '../../mysqld/datadir/binlog-purge.ts';
import { AdminConnection } from '../../mysqld/host/connections/admin-connection.ts';
import { nodePaths } from '../../mysqld/host/files/node-paths.ts';
import type { Query } from '../../mysqld/mysqld-admin.ts';
import { DiskUpkeep } from './disk-upkeep.ts';
import { deleteLeftovers } from './leftovers.ts';
import { dropTables, largestTables } from './tables.ts';

const STATEMENT_MS_MAX = 600_000;
const SURVEY_MS_MAX = 10_000;
/** A new binlog file has a header, so closing a smaller one would gain nothing. */
const OPEN_BINLOG_BYTES_MAX = 64 * 1024;

export function startDiskTools(config: NodeConfig, services: NodeServices, log: Logger): DiskTools {
  const { dataDir, security } = config;
  const login = { socket: nodePaths(dataDir).socket, ...agentLogin(security) };
  const inSession = <T>(statementMs: number, work: (query: Query) => Promise<T>): Promise<T> => {
    const session = new AdminConnection(login, clock);
    return work(async (sql) => (await session.run([sql], statementMs)).flat()).finally(() => session.destroy());
  };
  const serves = (): boolean => ['master', 'replica'].includes(services.agentReport?.role ?? '');
  const upkeep = new DiskUpkeep({
    dataDir,
    tmpdir: () => String(config.clusterWide.mysqld['tmpdir'] ?? config.mysqld['tmpdir'] ?? ''),
    largestTables: async () => (serves() ? inSession(SURVEY_MS_MAX, largestTables) : []),
    refusesWrites: () => services.agentReport?.refusesWrites === true,
    clock,
    log,
  });
  const purgeAllBinlogs = async (query: Query): Promise<void> => {
    const purge = { query, logged: () => services.view().gtidSet, wanted: (sizes: readonly number[]) => sizes.length };
    let openBytesMax = OPEN_BINLOG_BYTES_MAX;
    while ((await purgeBinlogs({ ...purge, openBytesMax })) > 0) openBytesMax = Number.POSITIVE_INFINITY;
  };
  upkeep.start();
  return {
    last: () => upkeep.report,
    measure: () => upkeep.measure(true),
    free: async () => {
      await deleteLeftovers(dataDir);
      await services.replicatedLog.retention.purger.purgeNow();
      if (serves()) await inSession(STATEMENT_MS_MAX, purgeAllBinlogs);
    },
    dropTables: async (request) => {
      await inSession(STATEMENT_MS_MAX, (query) => dropTables(query, request, services.view()));
      await upkeep.measure(true).catch(() => {}); // The next status must not name that table.
    },
  };
}
