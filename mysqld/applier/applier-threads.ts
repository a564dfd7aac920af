/**
 * Selects the THREAD_IDs of the applier. Even a lookup by key in performance_schema.threads visits every session, so
 * periodic queries begin with these ids or with the metadata locks, of which an idle session has none. They need
 * STRAIGHT_JOIN, because the optimizer knows nothing about the sizes of these tables.
 */
export const APPLIER_THREADS = `SELECT THREAD_ID FROM performance_schema.replication_applier_status_by_worker
  UNION SELECT THREAD_ID FROM performance_schema.replication_applier_status_by_coordinator`;
