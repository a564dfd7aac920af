// Says what ties a session to the master for longer than a transaction, for `phxsql sessions` and the metrics.

import type { ProxySession } from '../../../base/messages/proxy-session.ts';
import { isSystemSchema } from '../sql/classify.ts';
import type { SessionState } from './session-state.ts';

export type MasterTie = Required<Pick<ProxySession, 'readsOnMaster' | 'endsWithMaster'>>;

/** The reasons name variables and functions, so a metric counts them by these kinds. The first match counts. */
const KINDS = {
  variable: /^the variable |^session_track_/,
  routine: /^the function |^a stored procedure /,
  autocommit_off: /^autocommit /,
  system_schema: /^the current database /,
  user_variable: /^user variables/,
  temporary_table: /^temporary tables/,
  sql_prepare: /prepared by SQL/,
  lock: /^user locks|^LOCK$|^FLUSH with|named lock$/,
  role: /^SET ROLE/,
  xa: /^an XA /,
  unreported_change: /^a change of the session /,
  unreadable_statement: /^text with |^a statement this port /,
  other: /^/,
} as const;

export type TieKind = keyof typeof KINDS;
export const TIE_KINDS = Object.keys(KINDS) as readonly TieKind[];

/** `splitsReads` is false if the port runs all reads on the master anyway. */
export function masterTieOf(state: SessionState, splitsReads: boolean): MasterTie {
  return { readsOnMaster: splitsReads ? whyReadsStay(state) : '', endsWithMaster: state.whyEndsWithMaster };
}

function whyReadsStay({ whyOnlyMaster, autocommit, database }: SessionState): string {
  if (whyOnlyMaster !== '') return whyOnlyMaster;
  if (!autocommit) return 'autocommit is off';
  return isSystemSchema(database) ? `the current database is ${database}` : '';
}

/** A session counts once. What would end it matters more than where it reads. */
export function kindOfTie({ readsOnMaster, endsWithMaster }: MasterTie): TieKind | null {
  const why = endsWithMaster || readsOnMaster;
  return why === '' ? null : (TIE_KINDS.find((kind) => KINDS[kind].test(why)) ?? 'other');
}
