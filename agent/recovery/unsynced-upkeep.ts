import { ruleHolds } from '../../base/rules.ts';
import { GtidSet } from '../../mysql/gtid-set.ts';
import { type AsideContext, openEpoch } from '../context.ts';
import type { Row } from '../mysqld-admin.ts';

const SYNC_EVERY_MS = 1_000;
/** Under load InnoDB saves all GTIDs by itself about every five seconds, so a busy master needs no rotation. */
const SAVE_EVERY_MS = 15_000;
const SAVE_MS_MAX = 5_000;

/** MySQL adds the column gtid_tag in 8.3. */
const SAVED_GTIDS_SQL = 'SELECT * FROM mysql.gtid_executed';

/** The background work for a master that does not sync at each commit (unsynced-master.ts). */
export class UnsyncedUpkeep {
  readonly #context: AsideContext;
  #syncDue = 0;
  #syncedAt = '';
  #saveDue = 0;
  /** What the master of this epoch had executed at the previous check, and what was then known to be saved. */
  #before: Readonly<{ epoch: number; gtids: string }> = { epoch: 0, gtids: '' };
  #saved = '';

  constructor(context: AsideContext) {
    this.#context = context;
  }

  /** Returns the work that is due now, or null. */
  due(): (() => Promise<void>) | null {
    const { clock, watch } = this.#context;
    const epoch = openEpoch(this.#context);
    if (epoch === 0 || !watch.unsynced) return null;
    const executed = watch.probe?.gtidExecuted ?? '';
    if (clock.now() >= this.#saveDue) return () => this.#saveGtids(epoch, executed);
    if (clock.now() >= this.#syncDue && executed !== this.#syncedAt) return () => this.#syncBinlog(executed);
    return null;
  }

  /** mysqld syncs a binlog file when it rotates, and all commits wait for that. This keeps the wait short. */
  async #syncBinlog(executed: string): Promise<void> {
    const { clock, server } = this.#context;
    this.#syncedAt = executed;
    try {
      await server.binlog.syncNewest();
    } finally {
      this.#syncDue = clock.now() + SYNC_EVERY_MS;
    }
  }

  /**
   * The GTID of a statement that changes nothing in InnoDB is only in the binlog until mysqld rotates it. After a crash the log has to
   * send that statement again, and a node that needs a purged statement is cloned.
   */
  async #saveGtids(epoch: number, executed: string): Promise<void> {
    const { admin, clock } = this.#context;
    this.#saveDue = clock.now() + SAVE_EVERY_MS;
    const before = this.#before;
    this.#before = { epoch, gtids: executed };
    if (before.epoch !== epoch || before.gtids === this.#saved || !ruleHolds('master-saves-its-gtids')) return;
    const [rows = []] = await admin.aside([SAVED_GTIDS_SQL], SAVE_MS_MAX);
    if (!GtidSet.parse(before.gtids).isSubsetOf(gtidsIn(rows))) {
      await admin.aside(['FLUSH LOCAL BINARY LOGS'], SAVE_MS_MAX);
    }
    this.#saved = before.gtids;
  }
}

function gtidsIn(rows: readonly Row[]): GtidSet {
  const intervals = rows.map(({ source_uuid: uuid, gtid_tag: tag, interval_start: first, interval_end: last }) =>
    [uuid, ...(tag ? [tag] : []), `${first}-${last}`].join(':'),
  );
  return GtidSet.parse(intervals.join(','));
}
