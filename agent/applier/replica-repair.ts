// Gets a replica past a transaction whose rows its applier rejects, by having the dump server repair it.

import { isRepairable, RepairSearch } from '../../mysqld/applier/repair-search.ts';
import type { Channel } from '../../mysqld/mysqld-admin.ts';
import type { AgentReport } from '../../proto/binlogsvr-types.ts';
import { asUnsafe } from '../recovery/recovery.ts';
import type { AgentContext } from '../shared/context.ts';

/** A server with very many tables takes its time to list their keys. */
const KEYS_MS_MAX = 60_000;

const failureOf = ({ applierError, batched }: Channel): string =>
  JSON.stringify([applierError?.gtid, applierError?.table, applierError?.errno, batched]);

/** Tries the ways to send a transaction at which the applier has stopped, before the node's data is blamed. */
export class ReplicaRepair {
  readonly #search = new RepairSearch();
  /** The failure for which nothing is left to try. */
  #exhausted = '';
  #request: NonNullable<AgentReport['repairs']> | null = null;

  /** For the report. It is there only while it is handed over, so that a restarted binlogsvr never gets an old list. */
  get request(): NonNullable<AgentReport['repairs']> | null {
    return this.#request;
  }

  mayHelp(channel: Channel | null): boolean {
    if (channel?.applierError === undefined || channel.applier) return false;
    return isRepairable(channel.applierError) && failureOf(channel) !== this.#exhausted;
  }

  /**
   * Gives the dump server the next list of tables, and returns true if the applier should be attached again. If there
   * is no list left to try, mayHelp turns false.
   */
  async tryNext({ admin, views, watch, log }: AgentContext): Promise<boolean> {
    const channel = await admin.channelForWork(KEYS_MS_MAX);
    const error = channel?.applierError;
    if (channel === null || error === undefined || !this.mayHelp(channel)) {
      await watch.probeNow();
      return false;
    }
    const query = async (sql: string) => (await admin.work([sql], KEYS_MS_MAX))[0] ?? [];
    const tables = await this.#search.next(error, `${watch.pid} ${error.gtid} ${channel.batched}`, query);
    if (tables === null) {
      this.#exhausted = failureOf(channel);
      return false;
    }
    await admin.work(['STOP REPLICA'], KEYS_MS_MAX).catch(asUnsafe('stop replication'));
    this.#request = { tables };
    await views.refresh().finally(() => {
      this.#request = null;
    });
    await views.refresh();
    const { gtid, table } = error;
    const what = tables[0]?.skipsMaintenance
      ? 'the applier could not commit a statement, so it is sent again, or left out if it is an OPTIMIZE or a REPAIR'
      : 'the applier rejected a row, so the changes of its table are sent again row by row';
    log.event('applier', what, { gtid, table });
    return true;
  }
}
