// Ends the CLONE of a backup that has failed or was interrupted, or whose mysqld is about to shut down.

import { INTERNAL_ACCOUNTS } from '../../base/accounts.ts';
import { delay } from '../../base/async.ts';
import { PhxError } from '../../base/errors.ts';
import type { Clock } from '../../base/ports.ts';
import type { Query } from '../mysqld-admin.ts';

const END_MS_MAX = 60_000;
const POLL_MS = 50;
/**
 * A CLONE waits 30 s for a silent donor, tries to connect once more, and gives up. One that has not begun to copy even
 * after that waits for something else, such as a lock of the donor.
 */
const CONNECT_S_MAX = 45;

/** clone_progress still shows an earlier CLONE until clone_status names this session, so clone_status is read first. */
const HAS_BEGUN_SQL = `SELECT 1 FROM performance_schema.clone_status s STRAIGHT_JOIN performance_schema.clone_progress p
  WHERE s.PID = PROCESSLIST_ID AND p.STATE <> 'Not Started'`;
/** The agent's own CLONE replaces the node's data, so it names no directory. */
const COPIES_SQL = `SELECT PROCESSLIST_ID AS id,
    PROCESSLIST_INFO LIKE 'CLONE INSTANCE%' AND PROCESSLIST_TIME < ${CONNECT_S_MAX} AND NOT EXISTS (${HAS_BEGUN_SQL}) AS connects
  FROM performance_schema.threads
  WHERE PROCESSLIST_USER = '${INTERNAL_ACCOUNTS.agent}' AND PROCESSLIST_INFO LIKE 'CLONE %DATA DIRECTORY%'`;

/**
 * A CLONE goes on after its client has gone, so it has to be killed. Our own may not have reached mysqld yet.
 *
 * One that still connects to its donor must not be killed. Its thread would free the connection while KILL is closing it
 * (`mysql_clone_connect` and `vio_shutdown`). KILL then loops while it holds a mutex, and the whole server hangs.
 * A shutdown closes that connection in the same way (`THD::disconnect`).
 */
export async function endCopies(ask: Query, clock: Clock, isCloning = (): boolean => false): Promise<void> {
  const deadline = clock.now() + END_MS_MAX;
  for (let copies = await ask(COPIES_SQL); copies.length > 0 || isCloning(); copies = await ask(COPIES_SQL)) {
    if (clock.now() > deadline) throw new PhxError('TIMEOUT', 'The CLONE of a backup does not end.');
    for (const { id, connects } of copies) {
      // The session may have ended by itself meanwhile.
      if (Number(connects) === 0) await ask(`KILL ${Number(id)}`).catch(() => {});
    }
    await delay(clock, POLL_MS);
  }
}
