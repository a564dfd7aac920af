// Finds out what a new master has to set up before its clients come.

import { reasonOf } from '../../base/errors.ts';
import { missingAccounts } from '../../mysqld/accounts/accounts.ts';
import { type EventState, overdueStates } from '../../mysqld/objects/event-states.ts';
import type { AgentContext } from '../shared/context.ts';
import { MysqldUnsafeError } from '../shared/errors.ts';

/** The accounts to create, and the events to disable. */
export type Setup = Readonly<{ missing: readonly string[]; overdue: readonly EventState[] }>;

/** What a successor has learned since it agreed to a switchover. */
export type Preparation = Readonly<{ hasAllAccounts: boolean }>;

/**
 * Looks at the accounts while the master still takes writes. Nobody waits for the answer, and nothing is changed. An
 * account that is dropped afterwards is restored by the account guard, as at any other time.
 */
export function prepare({ admin, log }: AgentContext): Preparation {
  const preparation = { hasAllAccounts: false };
  const connection = admin.ownConnection?.();
  if (connection === undefined) return preparation;
  missingAccounts({ admin: { work: (statements, ms) => connection.run(statements, ms) } })
    .then((missing) => {
      preparation.hasAllAccounts = missing.length === 0;
    })
    .catch((error: unknown) => log.debug('the promotion will look at the accounts', { reason: reasonOf(error) }))
    .finally(() => connection.destroy());
  return preparation;
}

export async function readSetup({ server }: AgentContext, preparation: Preparation | null = null): Promise<Setup> {
  try {
    const missing = preparation?.hasAllAccounts ? [] : await missingAccounts(server);
    return { missing, overdue: overdueStates(await server.overdueEvents()) };
  } catch (error) {
    throw new MysqldUnsafeError(`read the accounts and events: ${reasonOf(error)}`, error);
  }
}
