/**
 * The table in which a master tells the next one how far it has run the scheduled events. MySQL does not replicate
 * LAST_EXECUTED. The table exists only in a cluster that has had events in a change of master.
 */
import { sqlErrno } from '../../mysqld/mysqld-admin.ts';
import { isLockError, type RunStatements } from '../../mysqld/objects/event-states.ts';

const TABLE = 'mysql.phxsql_event_scheduler';
const CREATE = `CREATE TABLE IF NOT EXISTS ${TABLE} (id BIGINT AUTO_INCREMENT PRIMARY KEY, epoch BIGINT NOT NULL,
  state ENUM('starting', 'running', 'stopped') NOT NULL, since BIGINT NOT NULL) ENGINE = InnoDB`;

/** Whatever was due up to the second `since` has run, or a journal names it. */
export type SchedulerRecord = Readonly<{
  epoch: number;
  /** The master of `epoch` is enabling the events, has enabled all, or has started none that was due after `since`. */
  state: 'starting' | 'running' | 'stopped';
  since: number;
}>;

/** Returns null if the table is missing or unreadable, which must not keep the events from running. */
export async function readRecord(run: RunStatements): Promise<SchedulerRecord | null> {
  try {
    const [[row] = []] = await run([`SELECT epoch, state, since FROM ${TABLE} ORDER BY id DESC LIMIT 1`]);
    if (row === undefined) return null;
    return {
      epoch: Number(row['epoch']),
      state: row['state'] as SchedulerRecord['state'],
      since: Number(row['since']),
    };
  } catch (error) {
    if (sqlErrno(error) === null || isLockError(error)) throw error;
    return null;
  }
}

/**
 * An outside replica or a standby may have been copied without schema mysql. So each write logs the table's definition,
 * and changes no earlier row, which would stop the applier there. A change of master adds three rows.
 */
export async function writeRecord(run: RunStatements, { epoch, state, since }: SchedulerRecord): Promise<void> {
  await run([CREATE, `INSERT INTO ${TABLE} (epoch, state, since) VALUES (${epoch}, '${state}', ${since})`]);
}
