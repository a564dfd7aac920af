// Finds out what a new master has to set up before its clients come.

import { reasonOf } from '../../base/errors.ts';
import { missingAccounts } from '../../mysqld/accounts/accounts.ts';
import { sqlErrno } from '../../mysqld/mysqld-admin.ts';
import type { AgentContext } from '../shared/context.ts';
import { MysqldUnsafeError } from '../shared/errors.ts';

const STATEMENT_MS_MAX = 5_000;
const LAST_COMMIT_SQL = `SELECT FLOOR(UNIX_TIMESTAMP(MAX(LAST_APPLIED_TRANSACTION_IMMEDIATE_COMMIT_TIMESTAMP))) AS at
  FROM performance_schema.replication_applier_status_by_worker WHERE LAST_APPLIED_TRANSACTION <> ''`;

/** The accounts to create, and the second of the previous master's last commit, which is 0 if it is not known. */
export type Setup = Readonly<{ missing: readonly string[]; lastCommit: number }>;

/** What a successor has learned since it agreed to a switchover. */
export type Preparation = Readonly<{ hasAllAccounts: boolean }>;

/**
 * Looks at the accounts while the master still takes writes. Nobody waits for the answer, and nothing is changed. An
 * account that is dropped afterwards is restored by the account guard, as at any other time.
 */
export function prepare({ admin, log }: AgentContext): Preparation {
  const preparation = { hasAllAccounts: false };
  const connection = admin.ownConnection();
  missingAccounts({ admin: { work: (statements, ms) => connection.run(statements, ms) } })
    .then((missing) => {
      preparation.hasAllAccounts = missing.length === 0;
    })
    .catch((error: unknown) => log.debug('the promotion will look at the accounts', { reason: reasonOf(error) }))
    .finally(() => connection.destroy());
  return preparation;
}

export async function readSetup(
  { admin, server }: AgentContext,
  preparation: Preparation | null = null,
): Promise<Setup> {
  try {
    const missing = preparation?.hasAllAccounts ? [] : await missingAccounts(server);
    const [[last] = []] = await admin.work([LAST_COMMIT_SQL], STATEMENT_MS_MAX).catch((error: unknown) => {
      if (sqlErrno(error) === null) throw error;
      return []; // A server that cannot tell must still be able to become master.
    });
    return { missing, lastCommit: Number(last?.['at'] ?? 0) };
  } catch (error) {
    throw new MysqldUnsafeError(`read the accounts and the last commit: ${reasonOf(error)}`, error);
  }
}
