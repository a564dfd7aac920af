// Checks the accounts of a standby cluster periodically.

import type { Query } from '../../../mysqld/mysqld-admin.ts';
import { sourceIn } from '../../../mysqld/standby-source.ts';
import { openEpoch, type TaskContext } from '../../shared/context.ts';
import { StandbyAccounts } from '../../standby/standby-accounts.ts';
import { Interval, type Task, type Work } from '../task.ts';

const STATEMENT_MS_MAX = 5_000;
const PASSWORDS_EVERY_MS = 500;
/** This check reads the privileges of all accounts. */
const PRIVILEGES_EVERY_MS = 3_000;

/** Runs the checks of standby-accounts.ts in the background, on the master of a standby cluster. */
export class StandbyUpkeep {
  readonly passwords: Task;
  readonly privileges: Task;

  constructor(context: TaskContext) {
    const { admin, options, log } = context;
    const accounts = new StandbyAccounts(options.security, log);
    const query: Query = async (sql) => (await admin.runInBackground([sql], STATEMENT_MS_MAX))[0] ?? [];
    this.passwords = onStandbyMaster(context, PASSWORDS_EVERY_MS, () => accounts.restorePasswords(query));
    this.privileges = onStandbyMaster(context, PRIVILEGES_EVERY_MS, () =>
      accounts.revokePrivileges(query, options.privilegedAccounts?.()),
    );
  }
}

/** Each pause counts from the end of the work, so that a slow check leaves time for the other tasks. */
function onStandbyMaster(context: TaskContext, pauseMs: number, work: Work): Task {
  const interval = new Interval(context.clock, pauseMs);
  const run: Work = () => work().finally(() => interval.nextIn(pauseMs));
  // A demoted cluster gets no statements from its source, and the source would take these for the cluster's writes.
  const follows = (): boolean => context.watch.standby && !sourceIn(context.views.view ?? {})?.demotion;
  return { due: () => (follows() && openEpoch(context) !== 0 ? interval.due(run) : null) };
}
