/**
 * Measures the stages of a commit in the master's mysqld (manual, "Performance Schema Stage Event Tables"). In each
 * commit group one session goes through these stages for all. MySQL keeps the newest 10,000 stages, which cover a few
 * hundred statements.
 *
 *   waiting for handler commit ──► Waiting for semi-sync ACK ──► waiting for handler commit
 *   flush                          ack                           engine
 */
import type { Connection, RowDataPacket } from 'mysql2/promise';

/** The thread that receives the acks has stages of the same name, but commits nothing. */
const STAGES_SQL = `SELECT * FROM (
    SELECT EVENT_NAME AS name, LAG(EVENT_NAME) OVER w AS earlier,
      LAG(TIMER_WAIT) OVER w / 1e9 AS flush, TIMER_WAIT / 1e9 AS ack, LEAD(TIMER_WAIT) OVER w / 1e9 AS engine
    FROM performance_schema.events_stages_history_long WINDOW w AS (PARTITION BY THREAD_ID ORDER BY EVENT_ID)
  ) stages WHERE name LIKE '%semi-sync ACK%' AND earlier LIKE '%handler commit' AND engine IS NOT NULL`;

/** In milliseconds. `flush` covers waiting for the previous group, preparing, and writing and syncing both logs. */
export type GroupStages = Readonly<{ flush: number; ack: number; engine: number }>;

export async function recordStages(admin: Connection): Promise<void> {
  await admin.query(
    "UPDATE performance_schema.setup_instruments SET ENABLED = 'YES', TIMED = 'YES' WHERE NAME LIKE 'stage/%'",
  );
  await admin.query("UPDATE performance_schema.setup_consumers SET ENABLED = 'YES' WHERE NAME LIKE 'events_stages%'");
}

/** @throws Error if there are none */
export async function recordedStages(admin: Connection): Promise<readonly GroupStages[]> {
  const [rows] = await admin.query<(RowDataPacket & GroupStages)[]>(STAGES_SQL);
  if (rows.length === 0) throw new Error('mysqld has recorded no commit that waited for its ack');
  return rows;
}
