import { access, constants } from 'node:fs/promises';
import type { Connection } from 'mysql2/promise';
import { agentLogin } from '../../../base/accounts.ts';
import { isLow, reserveBytes } from '../../../base/disk-budget.ts';
import { reasonOf } from '../../../base/errors.ts';
import { diskSpace } from '../../../base/system/disk-space.ts';
import { connectToMysql } from '../../../base/system/mysql-connection.ts';
import { lacksDeathSignal } from '../../../base/system/run-command.ts';
import type { Security } from '../../../base/topology.ts';
import { findRevocations, type Revocation } from '../../../mysqld/datadir/adoption.ts';
import { DataFolder } from '../../../mysqld/host/files/data-folder.ts';
import { nodePaths } from '../../../mysqld/host/files/node-paths.ts';
import type { Query } from '../../../mysqld/mysqld-admin.ts';
import { encryptedText, findEncrypted, KEYRING_ADVICE } from '../../../mysqld/objects/encrypted-tables.ts';
import { memorySettings } from '../../../mysqld/settings/memory-sizing.ts';
import type { FoundingRecord } from '../../../node/main/founding-record.ts';
import { findProgram } from '../../../node/process/launcher.ts';
import { type Finding, fault, ok, warning } from './finding.ts';
import { judgeCascades } from './logged-cascades.ts';
import { judgeWildcardGrants } from './wildcard-grants.ts';

/** The checks that can only be made on a node's own machine: its disks, its programs, and its MySQL. */

const MIB = 1024 ** 2;
const GIB = 1024 ** 3;
const DEFAULT_POOL_BYTES = 128 * MIB;
/** A host that is sold with 4 GiB reports a little less. */
const LARGE_HOST_BYTES = 3 * GIB;
const FREE_PART_MIN = 0.1;
const SQL_MS = 5_000;
const NAMED_MAX = 20;

/** Checks that `path` is writable and has enough free space. */
export async function judgeDisk(node: number, path: string): Promise<Finding> {
  try {
    await access(path, constants.W_OK);
    const { freeBytes, sizeBytes } = await diskSpace(path);
    return judgeSpace(node, path, freeBytes, sizeBytes);
  } catch (error) {
    const what = `cannot check ${path}: ${reasonOf(error)}`;
    return fault('disk', node, what, 'Run `phxsql doctor` as the user that runs the node.');
  }
}

export function judgeSpace(node: number, path: string, freeBytes: number, sizeBytes: number): Finding {
  const part = freeBytes / sizeBytes;
  const what = `${(freeBytes / GIB).toFixed(1)} GiB (${Math.round(part * 100)} %) free under ${path}`;
  const space = { freeBytes, sizeBytes };
  if (freeBytes < reserveBytes(space)) {
    const remedy = 'Free some space, because a node cannot serve on a full disk. `phxsql disk show` says what uses it.';
    return fault('disk', node, what, remedy);
  }
  if (part < FREE_PART_MIN || isLow(space))
    return warning('disk', node, what, 'Free some space, or move the node to a larger disk.');
  return ok('disk', node, what);
}

/** The cluster does not delete data that a re-clone has set aside, so the operator has to know that it is there. */
export async function judgeSetAside(node: number, dataDir: string): Promise<readonly Finding[]> {
  // judgeDisk reports a directory that cannot be read.
  const asides = await new DataFolder(nodePaths(dataDir).datadir).asides().catch(() => []);
  return asides.map(({ path, bytes }) =>
    warning(
      'set-aside',
      node,
      `keeps ${(bytes / GIB).toFixed(1)} GiB of data from before a re-clone in ${path}`,
      'Delete it when you need none of its rows.',
    ),
  );
}

/** `node` serves, so it has tried to write the record. */
export function judgeFoundingRecord(node: number, { exists, folders }: FoundingRecord): Finding {
  if (exists) return ok('founded', node, 'bootstraps no other cluster if its disk is missing');
  return warning(
    'founded',
    node,
    'has not recorded that it is in a cluster, so it could bootstrap another one if its disk is missing',
    `Let the node's user write to ${folders[0]}, and restart the node. Under systemd, use the unit of this release.`,
  );
}

export function judgePrograms(): readonly Finding[] {
  const setpriv = findProgram('setpriv');
  if (setpriv !== null && !lacksDeathSignal(setpriv)) return [ok('programs', 0, 'setpriv is installed')];
  const what = `setpriv is ${setpriv === null ? 'missing' : 'too old'}, so processes outlive a killed supervisor`;
  return [warning('programs', 0, what, 'Install util-linux 2.33 or later, or run the node under systemd.')];
}

export const ENGINES_SQL = `SELECT CONCAT(table_schema, '.', table_name) AS name, ENGINE AS engine FROM information_schema.tables
  WHERE table_type = 'BASE TABLE' AND engine <> 'InnoDB' AND table_schema NOT IN ('mysql', 'sys', 'performance_schema', 'information_schema') LIMIT 20`;
const accountsText = (found: readonly Revocation[]): string => {
  const named = found.slice(0, NAMED_MAX).map(({ grantee, taken }) => `${grantee} (${taken.join(', ')})`);
  return `${named.join('; ')}${found.length > NAMED_MAX ? `; and ${found.length - NAMED_MAX} more` : ''}`;
};

/** Warns of MySQL's default buffer pool on a node that has much more memory. */
export function judgeBufferPool(node: number, poolBytes: number, memoryBytes: number): Finding {
  const what = `the buffer pool has ${Math.round(poolBytes / MIB)} MiB of ${(memoryBytes / GIB).toFixed(1)} GiB of memory`;
  if (poolBytes > DEFAULT_POOL_BYTES || memoryBytes < LARGE_HOST_BYTES) return ok('memory', node, what);
  const size = memorySettings(memoryBytes).innodb_buffer_pool_size;
  const remedy =
    `Set memory = "auto" in [server] for a pool of ${size}, remove any innodb_buffer_pool_size, and run ` +
    '`phxsql config apply`. If the node shares its host, set memory to its part, such as "1G".';
  return warning('memory', node, what, remedy);
}

/** Checks a node's MySQL over its local socket. `memoryBytes` is null for a node that is meant to be small. */
export async function judgeMysql(
  node: number,
  socketPath: string,
  security: Security,
  memoryBytes: number | null,
  judgeMore: (query: Query) => Promise<readonly Finding[]> = async () => [],
): Promise<readonly Finding[]> {
  let connection: Connection;
  try {
    connection = await connectToMysql({ socketPath, ...agentLogin(security), connectTimeout: SQL_MS });
  } catch (error) {
    return [
      warning(
        'mysql',
        node,
        `its MySQL could not be checked: ${reasonOf(error)}`,
        'Run `phxsql status` to see its state.',
      ),
    ];
  }
  try {
    const ask = async (sql: string): Promise<Record<string, string>[]> => {
      const [rows] = await connection.query({ sql, timeout: SQL_MS });
      return rows as Record<string, string>[];
    };
    const engines = await ask(ENGINES_SQL);
    const grants = await findRevocations(ask);
    const encrypted = await findEncrypted(ask);
    const [pool] = await ask('SELECT @@GLOBAL.innodb_buffer_pool_size AS bytes');
    return [
      ...(memoryBytes === null ? [] : [judgeBufferPool(node, Number(pool?.['bytes']), memoryBytes)]),
      await judgeWildcardGrants(node, ask),
      await judgeCascades(node, ask),
      ...(await judgeMore(ask)),
      encrypted.length === 0
        ? ok('encryption', node, 'no table needs a keyring')
        : warning('encryption', node, `has ${encryptedText(encrypted)}`, KEYRING_ADVICE),
      engines.length === 0
        ? ok('engines', node, 'all tables are InnoDB')
        : fault(
            'engines',
            node,
            `has tables that are not InnoDB: ${engines.map(({ name, engine }) => `${name} (${engine})`).join(', ')}`,
            'Convert them with ALTER TABLE … ENGINE=InnoDB. Other engines cannot be rolled back after a crash, or cloned.',
          ),
      grants.length === 0
        ? ok('grants', node, 'no account can bypass the log')
        : warning(
            'grants',
            node,
            `accounts that could bypass the log: ${accountsText(grants)}`,
            'REVOKE these privileges. With them, SET sql_log_bin=0 can leave data on one node only, and SHUTDOWN can stop the master.',
          ),
    ];
  } catch (error) {
    return [
      warning(
        'mysql',
        node,
        `its MySQL could not be checked: ${reasonOf(error)}`,
        'Run `phxsql status` to see its state.',
      ),
    ];
  } finally {
    connection.destroy();
  }
}
