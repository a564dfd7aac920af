/**
 * Gets the master of a standby cluster past a transaction of its source that the applier rejects.
 *
 * The source's binlog reaches that mysqld without passing a dump server. So the agent copies what the relay log holds
 * into one repaired file, and has the source's channel apply that file in place of its own. Afterwards the channel is
 * removed, and the follower connects anew.
 */
import type { Logger } from '../../base/ports.ts';
import { ApplierInput } from '../../mysql/binlog/applier/applier-input.ts';
import type { TableRepair } from '../../mysql/binlog/applier/stale-rows.ts';
import { GtidSet } from '../../mysql/gtid/gtid-set.ts';
import { RepairSearch } from '../../mysqld/applier/repair-search.ts';
import type { Query } from '../../mysqld/mysqld-admin.ts';
import type { StandbyHost } from '../../mysqld/mysqld-server.ts';
import type { Source } from '../../mysqld/standby-source.ts';
import type { ApplierError } from '../../proto/binlogsvr-types.ts';
import {
  applyFileStatements,
  REMOVE_SOURCE_CHANNEL,
  type SourceChannel,
  STOP_FOLLOWING,
} from '../mysqld/source-channel.ts';
import { ER_PLUGIN_IS_NOT_LOADED, PLUGINS_SQL, withLoadedPlugins } from './missing-plugins.ts';

const ER_PARSE_ERROR = 1064;

export class SourceRepair {
  readonly #search = new RepairSearch();
  readonly #log: Logger;
  /** The transactions of the file that is being applied. An agent that starts in the middle does not know them. */
  #applying = GtidSet.EMPTY;
  /** The transaction for which nothing is left to try. */
  #exhausted = '';

  constructor(log: Logger) {
    this.#log = log;
  }

  /** Starts applying a repaired file after `error`. Returns false if that cannot help. */
  async begin(
    error: ApplierError,
    received: GtidSet,
    source: Source,
    host: StandbyHost,
    query: Query,
  ): Promise<boolean> {
    const repairs = error.gtid === this.#exhausted ? null : await this.#repairsFor(error, query);
    if (repairs === null) return false;
    await query(STOP_FOLLOWING);
    const [own] = await query('SELECT @@GLOBAL.explicit_defaults_for_timestamp AS value');
    const input = new ApplierInput(repairs, { hasExplicitDefaults: () => own?.['value'] !== 0 });
    const plugins = (await query(PLUGINS_SQL)).map((row) => row['name']);
    const lockedOut = new Set<string>();
    const file = await host.copyRelayLog(received.subtract(await executedBy(query)), (events) =>
      input.push(events).map((event) => withLoadedPlugins(event, plugins, lockedOut)),
    );
    if (!file.gtids.contains(error.gtid)) return false;
    await query(REMOVE_SOURCE_CHANNEL);
    for (const statement of applyFileStatements(await file.install(), source)) await query(statement);
    this.#applying = file.gtids;
    const { gtid, table } = error;
    this.#log.event('applier', 'the applier rejected a transaction of the source, so it is repaired', { gtid, table });
    for (const account of lockedOut) {
      this.#log.event(
        'applier',
        'an account needs a new password, because this MySQL lacks its authentication plugin',
        { account },
      );
    }
    return true;
  }

  /**
   * Removes the channel once it is done with the file, and returns whether it has. If the applier has stopped again,
   * the source sends that transaction once more, and the next attempt begins from there.
   */
  async end(channel: SourceChannel, query: Query): Promise<boolean> {
    if (channel.applier && !this.#applying.isSubsetOf(await executedBy(query))) return false;
    await query(STOP_FOLLOWING);
    await query(REMOVE_SOURCE_CHANNEL);
    return true;
  }

  async #repairsFor(error: ApplierError, query: Query): Promise<readonly TableRepair[] | null> {
    const repairs = await this.#search.next(error, error.gtid, query);
    if (repairs !== null) return repairs;
    this.#exhausted = error.gtid;
    // An account statement is corrected without a list of tables.
    return error.errno === ER_PARSE_ERROR || error.errno === ER_PLUGIN_IS_NOT_LOADED ? [] : null;
  }
}

async function executedBy(query: Query): Promise<GtidSet> {
  const [row] = await query('SELECT @@GLOBAL.gtid_executed AS gtids');
  return GtidSet.parse(String(row?.['gtids'] ?? '').replaceAll(/\s/g, ''));
}
