// Finds the sessions that wait for named locks, and an order in which to end them so that none gets its lock.

/** The kinds of lock of GET_LOCK() and of the locking service, as a list for SQL. */
export const NAMED_LOCK_TYPES = "'USER LEVEL LOCK', 'LOCKING SERVICE'";
/**
 * Selects the rows of metadata_locks that a client holds. mysqld itself locks the ACL cache to read the grants of a new
 * session, which the process list already shows as Sleep.
 */
export const IS_HELD_FOR_CLIENT = "LOCK_STATUS = 'GRANTED' AND OBJECT_TYPE <> 'ACL CACHE'";
/** The process list shows these states for a waiter, even if the list of locks is switched off. */
export const NAMED_LOCK_STAGES: readonly string[] = ['User lock', 'Waiting for locking service lock'];

export const LOCK_WAITERS_SQL = `SELECT 'WAITER' AS kind, THREAD_ID AS thread, PROCESSLIST_ID AS id, PROCESSLIST_USER AS name
    FROM performance_schema.threads WHERE PROCESSLIST_STATE IN ('${NAMED_LOCK_STAGES.join("', '")}')
  UNION ALL SELECT LOCK_STATUS, OWNER_THREAD_ID, 0, HEX(CONCAT_WS(0x00, OBJECT_SCHEMA, OBJECT_NAME))
    FROM performance_schema.metadata_locks WHERE OBJECT_TYPE IN (${NAMED_LOCK_TYPES})`;

type Row = Readonly<Record<string, unknown>>;

export type LockWaiter = Readonly<{ id: number; account: string }>;

/** Takes the rows of LOCK_WAITERS_SQL. A waiter that holds other locks comes after all who wait for those. */
export function waitersInKillOrder(rows: readonly Row[]): readonly LockWaiter[] {
  const group = (kind: string, column: string): Map<unknown, Row[]> =>
    Map.groupBy(
      rows.filter((row) => row['kind'] === kind),
      (row) => row[column],
    );
  const [unvisited, heldBy, requestsFor] = [
    group('WAITER', 'thread'),
    group('GRANTED', 'thread'),
    group('PENDING', 'name'),
  ];
  const order: LockWaiter[] = [];
  const visit = (thread: unknown): void => {
    const [waiter] = unvisited.get(thread) ?? [];
    if (waiter === undefined) return;
    unvisited.delete(thread);
    for (const lock of heldBy.get(thread) ?? []) {
      for (const request of requestsFor.get(lock['name']) ?? []) visit(request['thread']);
    }
    order.push({ id: Number(waiter['id']), account: String(waiter['name']) });
  };
  for (const thread of unvisited.keys()) visit(thread);
  return order;
}
