/**
 * Gives several sessions the same snapshot of a server, at a known GTID set, with the privileges of a hosted service.
 *
 * One more session locks all tables for a moment, so no transaction commits in them while the snapshots begin. Nothing
 * keeps DDL and account statements out, so the definitions and accounts are read before and after, and must be equal.
 */
import { isDeepStrictEqual } from 'node:util';
import { delay } from '../../base/async.ts';
import { PhxError } from '../../base/errors.ts';
import { systemClock } from '../../base/system/system-clock.ts';
import { GtidSet } from '../../mysql/gtid/gtid-set.ts';
import { type GrantTables, MYSQL_GRANT_TABLES } from '../accounts/grant-tables.ts';
import { readAccounts } from '../accounts/server-accounts.ts';
import { type ByteSession, refusalIn } from '../shared/byte-session.ts';
import {
  type Definition,
  isReadOnly,
  qualified,
  readDefinitions,
  userSchemas,
  withoutCounter,
} from '../shared/definitions.ts';

/** The source's writers wait at most this long for each attempt. */
const LOCK_MS_MAX = 800;
const ATTEMPTS = 10;
const PAUSE_MS = 2000;
/** An object has gone between being listed and being read. */
const DROPPED_MEANWHILE: ReadonlySet<number> = new Set([1049, 1146, 1305, 1360, 1539]);

type Contents = Readonly<{
  definitions: readonly Definition[];
  accounts: GrantTables;
  /** When each table was created, by its quoted name. It tells two tables apart that have swapped their names. */
  created: ReadonlyMap<string, string>;
}>;

export type Snapshot = Contents & Readonly<{ gtidSet: GtidSet }>;

/**
 * Afterwards each of `readers` is in a transaction that sees the snapshot, and so is any that `join` has begun.
 * @throws PhxError TIMEOUT
 */
export async function takeSnapshot(
  control: ByteSession,
  readers: readonly [ByteSession, ...ByteSession[]],
  join: () => Promise<void>,
  say: (line: string) => void,
): Promise<Snapshot> {
  for (let attempt = 1; ; attempt += 1) {
    // A READ lock lets queries go on, but waits for as long as any writer does. A WRITE lock has priority over them.
    const result = await tryOnce(control, readers, join, attempt % 2 === 1 ? 'READ' : 'WRITE').catch(
      (error: unknown) => {
        if (!DROPPED_MEANWHILE.has(refusalIn(error).errno)) throw error;
        return 'DDL ran meanwhile';
      },
    );
    if (typeof result !== 'string') return result;
    if (attempt === ATTEMPTS) {
      throw new PhxError('TIMEOUT', `Cannot take a snapshot of the source: ${result}.`, {
        hint: 'Try again when no long transaction, prepared XA transaction or DDL is running there.',
      });
    }
    say(`trying again to take a snapshot, because ${result}`);
    await delay(systemClock, PAUSE_MS);
  }
}

/** Returns the reason if it has failed. */
async function tryOnce(
  control: ByteSession,
  readers: readonly [ByteSession, ...ByteSession[]],
  join: () => Promise<void>,
  lock: 'READ' | 'WRITE',
): Promise<Snapshot | string> {
  const before = await contentsOf(control);
  // MySQL refuses a WRITE lock in a read-only schema.
  const readOnly = new Set(before.definitions.filter(isReadOnly).map(({ schema }) => schema));
  const tables = before.definitions
    .filter(({ kind }) => kind === 'TABLE')
    .map((table) => `${qualified(table)} ${readOnly.has(table.schema) ? 'READ' : lock}`);
  let gtidSet: GtidSet;
  try {
    if (tables.length > 0 && !(await lockInTime(control, readers[0], tables)))
      return 'its tables could not be locked in time';
    const begin = 'START TRANSACTION WITH CONSISTENT SNAPSHOT, READ ONLY';
    await Promise.all([join(), ...readers.map((reader) => reader.run(begin))]);
    const [[gtids = ''] = []] = await control.rows('SELECT @@GLOBAL.gtid_executed');
    gtidSet = GtidSet.parse(gtids.replaceAll(/\s/g, ''));
  } finally {
    await control.run('UNLOCK TABLES');
  }
  const after = await contentsOf(control);
  return isDeepStrictEqual(fingerprint(before), fingerprint(after)) ? { ...after, gtidSet } : 'DDL ran meanwhile';
}

/** lock_wait_timeout counts for each table anew, so another session ends the statement. */
async function lockInTime(control: ByteSession, other: ByteSession, tables: readonly string[]): Promise<boolean> {
  let killed: Promise<unknown> | null = null;
  const cancel = systemClock.after(LOCK_MS_MAX, () => {
    killed = other.run(`KILL QUERY ${control.id}`).catch(() => {});
  });
  const result = await control
    .run(`LOCK TABLES ${tables.join(', ')}`)
    .catch(refusalIn)
    .finally(cancel);
  await killed;
  return !(result instanceof Error) && killed === null;
}

async function contentsOf(session: ByteSession): Promise<Contents> {
  const definitions = await readDefinitions(session, await userSchemas(session));
  return { definitions, accounts: await readAccounts(session), created: await creationTimes(session) };
}

export async function creationTimes(session: ByteSession, where = 'TRUE'): Promise<Contents['created']> {
  const rows = await session.rows(`SELECT TABLE_SCHEMA, TABLE_NAME, CREATE_TIME FROM information_schema.TABLES
    WHERE TABLE_TYPE = 'BASE TABLE' AND TABLE_SCHEMA <> 'mysql' AND ${where}`);
  return new Map(rows.map(([schema = '', name = '', time = '']) => [qualified({ schema, name }), time]));
}

const fingerprint = ({ definitions, accounts, created }: Contents): unknown => [
  definitions.map(({ sql, before }) => [withoutCounter(sql), before]),
  MYSQL_GRANT_TABLES.map((table) => accounts.rowsOf(table)),
  created,
];
