/**
 * Opens a backup's two sessions on the local mysqld, even while clients have used up max_connections. The agent's account
 * cannot use the administrative port, because it logs in only through the socket. MySQL admits one administrator beyond
 * the limit, so each session takes that place and then raises the limit by one. Clients gain nothing from this, and the
 * place is free again for the agent and sync.
 */
import { delay } from '../../base/async.ts';
import { systemClock } from '../../base/system/system-clock.ts';
import { type AdminConnection, isAtConnectionLimit } from '../../mysqld/host/connections/admin-connection.ts';

const WAIT_MS_MAX = 30_000;
const RETRY_MS = 20;

const LIMIT_SQL = `SELECT @@GLOBAL.max_connections AS most, VARIABLE_VALUE AS open
  FROM performance_schema.global_status WHERE VARIABLE_NAME = 'Threads_connected'`;

/** Returns the function that lowers the limit again. Call it while `first` is open. */
export async function connectBoth(first: AdminConnection, second: AdminConnection): Promise<() => Promise<void>> {
  const limit = { before: 0, raised: 0 };
  const giveBack = async (): Promise<void> => {
    if (limit.raised === 0) return;
    const [[row] = []] = await first.run([LIMIT_SQL], WAIT_MS_MAX);
    // Somebody may have set another limit meanwhile.
    if (Number(row?.['most']) !== limit.raised) return;
    await first.run([`SET GLOBAL max_connections = ${limit.before}`], WAIT_MS_MAX);
  };
  try {
    for (const session of [first, second]) {
      await connectPatiently(session);
      const [[row] = []] = await first.run([LIMIT_SQL], WAIT_MS_MAX);
      const most = Number(row?.['most']);
      if (Number(row?.['open']) <= most) continue;
      await first.run([`SET GLOBAL max_connections = ${most + 1}`], WAIT_MS_MAX);
      limit.before ||= most;
      limit.raised = most + 1;
    }
  } catch (error) {
    await giveBack().catch(() => {});
    throw error;
  }
  return giveBack;
}

/** Each client that is about to be refused holds the administrator's place for a moment. */
async function connectPatiently(session: AdminConnection): Promise<void> {
  const deadline = systemClock.now() + WAIT_MS_MAX;
  for (;;) {
    try {
      return await session.connect(WAIT_MS_MAX);
    } catch (error) {
      if (!isAtConnectionLimit(error) || systemClock.now() > deadline) throw error;
      await delay(systemClock, RETRY_MS);
    }
  }
}
