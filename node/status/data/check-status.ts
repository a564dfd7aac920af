// Describes what the background check has found, for `phxsql status`, `phxsql doctor` and the status page.

import {
  type Aspect,
  checkStateOf,
  differencesIn,
  differingFrom,
  type Groups,
  groupOf,
  isAlarm,
  type Skipped,
  subjectText,
} from '../../../base/check/check-state.ts';
import { countOf, durationText, nodeList, shellWord, timeText } from '../../../base/text/wording.ts';
import type { NodeStatus } from '../../../proto/binlogsvr-types.ts';

/** A confirmed difference. `table` is SCHEMA.TABLE, or a kind of object such as `accounts`. */
export type DifferenceStatus = Readonly<{
  table: string;
  aspect: Aspect;
  /** The nodes of one group have the same data. */
  groups: Groups;
  what: string;
  /** The master when the table was last compared. */
  master: number;
  since: string;
}>;

/** The part of `phxsql status --json` about the check. Times are in ISO 8601. */
export type CheckStatus = Readonly<{
  /** Why the nodes are not compared, or null if they are. */
  off: string | null;
  /** Why the check has made no progress for ten minutes, or null. */
  stalled: string | null;
  /** False while the state is only in the master's memory, as it is until the last node is upgraded from 0.1.0. */
  survivesFailover: boolean;
  pass: Readonly<{ beganAt: string; tables: number; total: number; rows: number }> | null;
  lastPass: Readonly<{
    beganAt: string;
    endedAt: string;
    tables: number;
    rows: number;
    differences: number;
    /** The nodes that missed some or all of it. */
    leftOut: readonly number[];
    skipped: readonly Skipped[];
    skippedCount: number;
  }> | null;
  differences: readonly DifferenceStatus[];
  /** The nodes that are known to differ from the master. */
  differing: readonly number[];
  /** The nodes that have been master since they were last cloned. */
  formerMasters: readonly number[];
}>;

const iso = (wallMs: number): string => new Date(wallMs).toISOString();

/** `reply` is the master's, or else the newest. Returns null if that node's release has no check. */
export function checkStatusOf(reply: NodeStatus | undefined): CheckStatus | null {
  if (!reply?.check) return null;
  const { off, stalled, pass, last, findings, masters } = checkStateOf(reply.check.json);
  const { master, logVersion = 0 } = reply.view;
  const rowsInTable = pass?.position ? (pass.rowsInTable ?? 0) : 0;
  return {
    off: off || null,
    stalled: stalled || null,
    survivesFailover: logVersion >= 3,
    pass: pass && { beganAt: iso(pass.beganAt), tables: pass.tables, total: pass.total, rows: pass.rows + rowsInTable },
    lastPass: last && { ...last, beganAt: iso(last.beganAt), endedAt: iso(last.endedAt) },
    differences: differencesIn(findings).map(({ aspect, groups, what, at, ...rest }) => ({
      table: subjectText(rest),
      aspect,
      groups,
      what,
      master: rest.master,
      since: iso(at),
    })),
    differing: differingFrom(findings, master),
    formerMasters: masters.filter((node) => node !== master),
  };
}

/** Says when the last pass ended and what it found. */
export function checkText({ off, pass, lastPass, survivesFailover }: CheckStatus): string {
  const running = pass === null ? '' : ` A pass has compared ${pass.tables} of ${countOf(pass.total, 'table')} so far.`;
  const now = off === null ? running : ` The check does not run, because ${off}.`;
  const kept =
    survivesFailover || off !== null ? '' : ' Until all nodes are upgraded, a new master starts the pass over.';
  if (lastPass === null) return `No background comparison of the nodes has ended yet.${now}${kept}`;
  const { beganAt, endedAt, tables, rows, differences, leftOut, skippedCount } = lastPass;
  const took = durationText(Math.max(0, Date.parse(endedAt) - Date.parse(beganAt)));
  const facts = [
    `${countOf(tables, 'table')} and ${countOf(rows, 'row')} in ${took}`,
    ...(skippedCount === 0 ? [] : [`${skippedCount} skipped`]),
    ...(leftOut.length === 0 ? [] : [`${nodeList(leftOut)} missed some or all of it`]),
  ];
  const isWhole = skippedCount === 0 && leftOut.length === 0;
  const found =
    differences === 0
      ? `no difference${isWhole ? '' : ' in what it could compare'}`
      : countOf(differences, 'difference');
  const ended = timeText(Date.parse(endedAt));
  return `The last background comparison of the nodes ended at ${ended} and found ${found} (${facts.join('; ')}).${now}${kept}`;
}

type Advice = Readonly<{ what: string; next: string }>;

const WRONGLY_REPLICATED =
  'If MySQL has replicated a statement wrongly, the master of that time is right even against a majority, and you need a new backup after the repair.';

/** The alarm about one difference. It offers a repair from each side, because only the operator knows which is right. */
export function alarmOf(
  difference: Pick<DifferenceStatus, 'table' | 'aspect' | 'groups' | 'what' | 'master'>,
  master: number,
  formerMasters: readonly number[],
  where: string,
): Advice {
  const { table, groups, what } = difference;
  if (!isAlarm(difference)) {
    return {
      what: `an indexed read of ${table} has different results on the nodes, although the rows are equal (${what})`,
      next: 'Rebuild the index on all nodes with ALTER TABLE … FORCE.',
    };
  }
  const own = groupOf(groups, master) ?? groupOf(groups, difference.master) ?? groups[0] ?? [];
  const others = groups.filter((group) => group !== own);
  const wrong = others.flat().sort((a, b) => a - b);
  const choices = [own, ...others].map(
    (group) =>
      `\`phxsql repair --from ${group.includes(master) ? master : group[0]}${where}\` keeps the data of ${nodeList(group)}`,
  );
  const former = wrong.filter((node) => formerMasters.includes(node));
  const caution =
    former.length === 0
      ? ''
      : ` A former master (${nodeList(former)}) may have the only right copy of what was written in its time.`;
  const how = wrong.length === 1 ? what.replace(`node ${wrong[0]}: `, '') : what;
  return {
    what: `${nodeList(wrong)} ${wrong.length === 1 ? 'differs' : 'differ'} from ${nodeList(own)} in ${table} (${how})`,
    next: `Look at both sides with \`phxsql sql --direct --node N${where}\`, and decide which data is right: ${choices.join(', and ')}. ${WRONGLY_REPLICATED}${caution}`,
  };
}

/** What keeps the check from covering all data. */
export function checkWarnings({ stalled, lastPass }: CheckStatus, where: string): readonly Advice[] {
  const skipped = (lastPass?.skipped ?? []).filter(({ lasting }) => lasting);
  return [
    ...(stalled === null
      ? []
      : [{ what: `the nodes have not been compared for over ten minutes: ${stalled}`, next: 'Remove that cause.' }]),
    ...skipped.map(({ table, why }) => ({
      what: `the check could not compare ${table}: ${why}`,
      next: `Remove that cause, or compare it with \`phxsql verify${table.includes('.') ? ` --table ${shellWord(table)}` : ''}${where}\`.`,
    })),
  ];
}
