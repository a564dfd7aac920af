// Purges binlogs before they expire if their disk runs short, and warns about a disk that is nearly full.

import { binlogBytesToFree, binlogFilesToPurge, isLow, type Space } from '../../base/disk-budget.ts';
import { GtidSet } from '../../mysql/gtid/gtid-set.ts';
import type { OwnConnection } from '../../mysqld/mysqld-admin.ts';
import type { Disk } from '../../mysqld/mysqld-server.ts';
import { sqlText } from '../../mysqld/sql-text.ts';
import type { TaskContext } from '../shared/context.ts';
import { Interval, type Task, type Work } from './task.ts';

const EVERY_MS = 1_000;
const STATEMENT_MS_MAX = 30_000;
/** mysqld cannot begin a new file while it deletes old ones, so one statement deletes only this many. */
const FILES_MAX = 4;

export class DiskKeeper implements Task {
  warnings: readonly string[] = [];
  readonly #context: TaskContext;
  readonly #interval: Interval;
  readonly #connection: OwnConnection | undefined;

  constructor(context: TaskContext) {
    this.#context = context;
    this.#interval = new Interval(context.clock, EVERY_MS);
    this.#connection = context.server.disks && context.admin.ownConnection?.();
  }

  due(): Work | null {
    const connection = this.#connection;
    return connection === undefined ? null : this.#interval.due(() => this.#look(connection));
  }

  async #look(connection: OwnConnection): Promise<void> {
    const { server } = this.#context;
    const disks = (await server.disks?.()) ?? [];
    this.warnings = disks.filter(isLow).map(warningOf);
    const [data] = disks;
    if (data === undefined || binlogBytesToFree(data) === 0 || (await server.binlog.index()).lines.length < 2) return;
    await this.#purge(data, connection).finally(() => connection.destroy());
  }

  /**
   * A file may go when both the log and InnoDB have all of it on disk. The next file begins with the GTIDs of all earlier
   * ones, so those show whether sync could still need it.
   */
  async #purge(space: Space, connection: OwnConnection): Promise<void> {
    const { views, log } = this.#context;
    const [files = []] = await connection.run(['SHOW BINARY LOGS'], STATEMENT_MS_MAX);
    const sizes = files.map((file) => Number(file['File_size']));
    const count = Math.min(FILES_MAX, binlogFilesToPurge(space, sizes));
    if (count === 0) return;
    const kept = sqlText(String(files[count]?.['Log_name']));
    const [events = []] = await connection.run([`SHOW BINLOG EVENTS IN ${kept} LIMIT 2`], STATEMENT_MS_MAX);
    const earlier = events.find((event) => event['Event_type'] === 'Previous_gtids')?.['Info'];
    if (earlier === undefined || views.view === null) return;
    if (!GtidSet.parse(String(earlier)).isSubsetOf(GtidSet.parse(views.view.gtidSet))) return;
    await connection.run(['FLUSH NO_WRITE_TO_BINLOG ENGINE LOGS', `PURGE BINARY LOGS TO ${kept}`], STATEMENT_MS_MAX);
    log.info('purged binlogs before they expired, because their disk is short of space', { files: count, ...space });
  }
}

/** The figure is rounded, so that the report does not change with every write. */
function warningOf({ path, freeBytes }: Disk): string {
  const mebibytes = 32 * (Math.floor(freeBytes / 2 ** 25) + 1);
  return `less than ${mebibytes} MiB are free under ${path}, and the node stops when that disk is full; add space or drop data`;
}
