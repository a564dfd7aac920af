import { access, constants } from 'node:fs/promises';
import { type Connection, createConnection } from 'mysql2/promise';
import { type Curb, findCurbs } from '../../agent/recovery/adoption.ts';
import { INTERNAL_ACCOUNTS, internalPassword } from '../../base/accounts.ts';
import { reasonOf } from '../../base/errors.ts';
import { diskSpace } from '../../base/system/disk-space.ts';
import { findProgram } from '../../node/process/launcher.ts';
import { type Finding, fault, ok, warning } from './finding.ts';

const GIB = 1024 ** 3;
/** Below 64 MiB mysqld is not started (docs/ARCHITECTURE.md, grey failures): well before that somebody should know. */
const FREE_BYTES_MIN = GIB;
const FREE_PART_MIN = 0.1;
const SQL_MS = 5_000;
const NAMED_MAX = 20;

/** What only the machine itself can tell of a node that runs on it. */
export async function judgeDisk(node: number, path: string): Promise<Finding> {
  try {
    await access(path, constants.W_OK);
    const { freeBytes, sizeBytes } = await diskSpace(path);
    return judgeSpace(node, path, freeBytes, sizeBytes);
  } catch (error) {
    const what = `cannot look at ${path}: ${reasonOf(error)}`;
    return fault('disk', node, what, 'run phxsql doctor as the user the node runs as');
  }
}

/** Pure. */
export function judgeSpace(node: number, path: string, freeBytes: number, sizeBytes: number): Finding {
  const part = freeBytes / sizeBytes;
  const what = `${(freeBytes / GIB).toFixed(1)} GiB (${Math.round(part * 100)} %) free under ${path}`;
  if (freeBytes < FREE_BYTES_MIN) {
    const remedy = 'free some space: without any the node leaves service; [log] cap_gib bounds the log';
    return fault('disk', node, what, remedy);
  }
  if (part < FREE_PART_MIN) return warning('disk', node, what, 'free some space, or move it to a larger disk');
  return ok('disk', node, what);
}

export function judgePrograms(): readonly Finding[] {
  if (findProgram('setpriv') !== null) return [ok('programs', 0, 'setpriv is there')];
  return [warning('programs', 0, 'setpriv is missing: processes outlive a killed supervisor', 'install util-linux')];
}

export const ENGINES_SQL = `SELECT CONCAT(table_schema, '.', table_name) AS name, ENGINE AS engine FROM information_schema.tables
  WHERE table_type = 'BASE TABLE' AND engine <> 'InnoDB' AND table_schema NOT IN ('mysql', 'sys', 'performance_schema', 'information_schema') LIMIT 20`;
const accountsText = (found: readonly Curb[]): string => {
  const named = found.slice(0, NAMED_MAX).map(({ grantee, taken }) => `${grantee} (${taken.join(', ')})`);
  return `${named.join('; ')}${found.length > NAMED_MAX ? `; and ${found.length - NAMED_MAX} more` : ''}`;
};

/** Looks into the MySQL of a node over its local socket. */
export async function judgeMysql(node: number, socketPath: string, clusterSecret: string): Promise<readonly Finding[]> {
  let connection: Connection;
  try {
    const account = { user: INTERNAL_ACCOUNTS.agent, password: internalPassword(clusterSecret, 'agent') };
    connection = await createConnection({ socketPath, ...account, connectTimeout: SQL_MS });
  } catch (error) {
    return [
      warning('mysql', node, `cannot look into its MySQL: ${reasonOf(error)}`, 'phxsql status says what it does'),
    ];
  }
  try {
    const ask = async (sql: string): Promise<Record<string, string>[]> => {
      const [rows] = await connection.query({ sql, timeout: SQL_MS });
      return rows as Record<string, string>[];
    };
    const engines = await ask(ENGINES_SQL);
    const grants = await findCurbs(ask);
    return [
      engines.length === 0
        ? ok('engines', node, 'all tables are InnoDB')
        : fault(
            'engines',
            node,
            `not InnoDB: ${engines.map(({ name, engine }) => `${name} (${engine})`).join(', ')}`,
            'ALTER TABLE … ENGINE=InnoDB: nothing else can be cut back or cloned',
          ),
      grants.length === 0
        ? ok('grants', node, 'no account can go around the log')
        : warning(
            'grants',
            node,
            `accounts that could go around the log: ${accountsText(grants)}`,
            'REVOKE these: with them SET sql_log_bin=0 or SHUTDOWN loses what others see',
          ),
    ];
  } catch (error) {
    return [
      warning('mysql', node, `cannot look into its MySQL: ${reasonOf(error)}`, 'phxsql status says what it does'),
    ];
  } finally {
    connection.destroy();
  }
}
