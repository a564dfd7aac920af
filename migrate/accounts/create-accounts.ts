/** Creates the accounts that accounts.ts has planned. */

import { utf8Of } from '../../mysql/sql/token-edits.ts';
import { NEW_PASSWORD_SQL } from '../../mysqld/accounts/lost-passwords.ts';
import { type ByteSession, refusalIn } from '../shared/byte-session.ts';
import type { Report } from '../shared/report.ts';
import { FIRST_CHARSET } from '../shared/session.ts';
import { type AccountPlan, IS_UNFINISHED, UNFINISHED } from './accounts.ts';

/**
 * It creates all accounts before it grants anything, because any of them may be another's role. In a standby, an account
 * without its password is not locked, because the source's next ALTER USER would not unlock it.
 */
export async function createAccounts(
  session: ByteSession,
  plans: readonly AccountPlan[],
  charset: string,
  report: Report,
  isStandby = false,
): Promise<void> {
  const refusalOf = (sql: string): Promise<string | null> =>
    session.run(sql).then(
      () => null,
      (error: unknown) => refusalIn(error).message,
    );
  await session.run(`SET NAMES ${/^\w+$/.test(charset) ? charset : FIRST_CHARSET}, sql_mode = ''`);
  const created: AccountPlan[] = [];
  const lockedOut = new Set<AccountPlan>();
  const lockOut = (plan: AccountPlan, why: string): void => {
    lockedOut.add(plan);
    report.warn(`${plan.label} is locked. ${why} Then unlock it with ALTER USER … ACCOUNT UNLOCK.`);
  };
  for (const plan of plans) {
    const unfinished = await session.rows(`SELECT 1 FROM mysql.user WHERE ${plan.where} AND ${IS_UNFINISHED}`);
    if (unfinished.length > 0) await session.run(`DROP USER ${plan.name}`);
    let refusal = await refusalOf(plan.create);
    if (refusal !== null && (await refusalOf(plan.createWithoutPassword)) !== null) {
      report.warn(`${plan.label} could not be created (${refusal}).`);
      continue;
    }
    const hasNoPassword = refusal !== null;
    if (plan.addCurrentPassword !== null) refusal ??= await refusalOf(plan.addCurrentPassword);
    if (hasNoPassword && isStandby && !plan.isLocal)
      report.warn(`Nobody can log in as ${plan.label} (${refusal}). Run ${NEW_PASSWORD_SQL} on the source.`);
    else if (refusal !== null) lockOut(plan, `Its password could not be carried over (${refusal}). Give it a new one.`);
    if (plan.hasSecondFactor) lockOut(plan, 'Its second factor was not carried over. Add that again.');
    created.push(plan);
  }
  for (const plan of created) {
    for (const sql of plan.grants) {
      const refusal = await refusalOf(sql);
      if (refusal !== null) report.warn(`${utf8Of(sql)} failed (${refusal}).`);
    }
    for (const sql of plan.restrictions) {
      const refusal = await refusalOf(sql);
      if (refusal !== null) lockOut(plan, `${utf8Of(sql)} failed (${refusal}). Check its privileges.`);
    }
  }
  for (const plan of created) {
    const lock = plan.locked || lockedOut.has(plan) ? 'LOCK' : 'UNLOCK';
    await session.run(`ALTER USER ${plan.name} ACCOUNT ${lock} ATTRIBUTE '{"${UNFINISHED}": null}'`);
    report.note('accountsCreated', plan.label);
  }
}
