/**
 * Says which of MySQL's metadata locks exclude each other (the tables in sql/mdl.cc). performance_schema shows who
 * holds and who awaits a lock on an object, but not who waits for whom. A harmless reader must not be killed together
 * with the LOCK TABLES that blocks the applier.
 */

/** For a table or routine: each wanted lock, and the granted locks that block it. */
const OBJECT: Readonly<Record<string, readonly string[]>> = {
  SHARED: ['EXCLUSIVE'],
  SHARED_HIGH_PRIO: ['EXCLUSIVE'],
  SHARED_READ: ['SHARED_NO_READ_WRITE', 'EXCLUSIVE'],
  SHARED_WRITE: ['SHARED_READ_ONLY', 'SHARED_NO_WRITE', 'SHARED_NO_READ_WRITE', 'EXCLUSIVE'],
  SHARED_WRITE_LOW_PRIO: ['SHARED_READ_ONLY', 'SHARED_NO_WRITE', 'SHARED_NO_READ_WRITE', 'EXCLUSIVE'],
  SHARED_UPGRADABLE: ['SHARED_UPGRADABLE', 'SHARED_NO_WRITE', 'SHARED_NO_READ_WRITE', 'EXCLUSIVE'],
  SHARED_READ_ONLY: ['SHARED_WRITE', 'SHARED_WRITE_LOW_PRIO', 'SHARED_NO_READ_WRITE', 'EXCLUSIVE'],
  SHARED_NO_WRITE: [
    ...['SHARED_WRITE', 'SHARED_WRITE_LOW_PRIO', 'SHARED_UPGRADABLE', 'SHARED_NO_WRITE'],
    ...['SHARED_NO_READ_WRITE', 'EXCLUSIVE'],
  ],
  SHARED_NO_READ_WRITE: [
    ...['SHARED_READ', 'SHARED_WRITE', 'SHARED_WRITE_LOW_PRIO', 'SHARED_UPGRADABLE', 'SHARED_READ_ONLY'],
    ...['SHARED_NO_WRITE', 'SHARED_NO_READ_WRITE', 'EXCLUSIVE'],
  ],
};

/** Objects that contain others, including the server itself. Only intention locks are compatible there. */
const SCOPES: ReadonlySet<string> = new Set([
  'GLOBAL',
  'COMMIT',
  'SCHEMA',
  'TABLESPACE',
  'BACKUP LOCK',
  'BACKUP TABLES',
]);

/** Whether the granted lock `held` blocks a request for `wanted` on an object of `type`. */
export function excludes(type: string, wanted: string, held: string): boolean {
  if (SCOPES.has(type)) {
    if (wanted === 'SHARED' && held === 'SHARED') return false;
    return !(wanted === 'INTENTION_EXCLUSIVE' && held === 'INTENTION_EXCLUSIVE');
  }
  if (wanted === 'EXCLUSIVE') return true;
  return OBJECT[wanted]?.includes(held) ?? false;
}
