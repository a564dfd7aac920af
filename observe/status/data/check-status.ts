// Describes what the background check has found, for `phxsql status`, `phxsql doctor` and the status page.

import {
  type Aspect,
  type CheckState,
  checkStateOf,
  differencesIn,
  differingFrom,
  type Groups,
  groupOf,
  isAlarm,
  type ProofState,
  type Skipped,
  subjectText,
} from '../../../base/check/check-state.ts';
import { unprovedText } from '../../../base/check/proof.ts';
import { repairVerdict, rightNodes } from '../../../base/check/repair-verdict.ts';
import { countOf, durationText, nodeList, sentence, shellWord, timeText } from '../../../base/text/wording.ts';
import type { NodeStatus } from '../../../proto/binlogsvr-types.ts';

/** A confirmed difference. `table` is SCHEMA.TABLE, or a kind of object such as `accounts`. */
export type DifferenceStatus = Readonly<{
  table: string;
  aspect: Aspect;
  /** The FULLTEXT indexes have other stopwords. Any other difference of that aspect is only a warning. */
  isExact?: boolean | undefined;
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
  /** False while the state is only in the master's memory, where 0.5.0 keeps it while a member still runs 0.1.0. */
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
  /** The nodes that have been master since they were last cloned, or all if some master never ran the check. */
  formerMasters: readonly number[];
  /** What becomes of the nodes that differ. It is null while none does. */
  repair: RepairStatus | null;
  /** It is null if every node has been compared with the master since the last DDL. */
  unproved: UnprovedStatus | null;
}>;

export type RepairStatus = Readonly<{
  /** `pending` means that the cluster is still finding out which data is right. */
  state: 'pending' | 'automatic' | 'operator';
  /** The nodes with the data of the master that wrote it. It is empty if that is not certain. */
  right: readonly number[];
  /** Why an operator has to decide, or why some node's automatic repair has not begun. It may be empty. */
  why: string;
}>;

export type UnprovedStatus = Readonly<{
  /** The nodes that have yet to be compared with the master. */
  nodes: readonly number[];
  /** The first few tables, or kinds of object, in which that is missing. */
  tables: readonly string[];
  /** The number of all of them. It is 0 until the master has read the last statements. */
  count: number;
  /** The former masters that have defined some of those. Clients may have read other data there than they get now. */
  formerMasters: readonly number[];
}>;

const iso = (wallMs: number): string => new Date(wallMs).toISOString();

/** `reply` is the master's, or else the newest, and `all` has every node's. Returns null if that node's release has no check. */
export function checkStatusOf(reply: NodeStatus | undefined, all: readonly NodeStatus[] = []): CheckStatus | null {
  if (!reply?.check) return null;
  const state = checkStateOf(reply.check.json);
  const { off, stalled, pass, last, findings, masters, proof } = state;
  const unproved = reply.view.trust?.unproved ?? [];
  const { master, logVersion } = reply.view;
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
      ...(rest.isExact && { isExact: true }),
      groups,
      what,
      master: rest.master,
      since: iso(at),
    })),
    differing: differingFrom(findings, master),
    formerMasters: masters.filter((node) => node !== master),
    repair: repairStatusOf(state, reply, all),
    unproved:
      unproved.length === 0
        ? null
        : {
            nodes: unproved,
            tables: proof?.subjects.map(subjectText) ?? [],
            count: proof?.count ?? 0,
            formerMasters: proof?.authors.filter((node) => node !== master) ?? [],
          },
  };
}

function repairStatusOf(state: CheckState, { view }: NodeStatus, all: readonly NodeStatus[]): RepairStatus | null {
  const verdict = repairVerdict(state, { ...view, hasUnlogged: all.some((each) => each.view.agent?.unlogged) });
  if (verdict.kind === 'equal') return null;
  const right = rightNodes(state.findings);
  if (verdict.kind === 'pending') return { state: 'pending', right: [], why: '' };
  if (verdict.kind === 'operator') return { state: 'operator', right, why: verdict.why };
  if (view.pause) return { state: 'operator', right, why: 'automatic failover is paused' };
  const wrong = all.filter((each) => verdict.wrong.includes(each.view.node));
  const off = wrong.filter(({ check }) => !check?.repairsItself).map((each) => each.view.node);
  if (off.length > 0) return { state: 'operator', right, why: `check.repair is off on ${nodeList(off)}` };
  const waits = wrong.flatMap(({ view: { node, agent } }) =>
    agent?.reclone?.refusal ? `node ${node} waits, because ${agent.reclone.refusal}` : [],
  );
  return { state: 'automatic', right, why: waits.join('; ') };
}

/** Says when the last pass ended and what it found. */
export function checkText(check: CheckStatus): string {
  const { unproved, differing } = check;
  // A node that differs stays unproved until it is repaired, but it has been compared.
  const nodes = unproved?.nodes.filter((node) => !differing.includes(node)) ?? [];
  if (!unproved || nodes.length === 0) return passText(check);
  const { tables, count } = unproved;
  const what = count === 0 ? 'the last DDL' : unprovedText(tables, count);
  const have = nodes.length === 1 ? 'has' : 'have';
  return `${passText(check)} ${sentence(`${nodeList(nodes)} ${have} yet to be compared with the master in ${what}`)}`;
}

function passText({ off, pass, lastPass, survivesFailover, differences: known }: CheckStatus): string {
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
  const left = known.filter(isAlarm).length;
  const ended = timeText(Date.parse(endedAt));
  if (differences > 0 && left === 0)
    return `The last background comparison of the nodes ended at ${ended} (${facts.join('; ')}). The nodes no longer differ in what it found.${now}${kept}`;
  const fewer = left < differences ? ` Only ${left} ${left === 1 ? 'is' : 'are'} left.` : '';
  return `The last background comparison of the nodes ended at ${ended} and found ${found} (${facts.join('; ')}).${fewer}${now}${kept}`;
}

type Advice = Readonly<{ what: string; next: string }>;

export const REBUILD_ADVICE = 'Rebuild the index on all nodes with ALTER TABLE … FORCE.';

type Difference = Pick<DifferenceStatus, 'table' | 'aspect' | 'isExact' | 'groups' | 'what' | 'master'>;

/** The group of the node `first` comes first, or else that of the master of that time. */
function sidesFrom({ groups, master }: Difference, first: number): Groups {
  const own = groupOf(groups, first) ?? groupOf(groups, master) ?? groups[0] ?? [];
  return [own, ...groups.filter((group) => group !== own)];
}

/** Says which nodes differ from the node `reference`. */
export function differenceText(difference: Difference, reference: number): string {
  const { table, what } = difference;
  if (!isAlarm(difference))
    return `an indexed read of ${table} has different results on the nodes, although the rows are equal (${what})`;
  const [own = [], ...others] = sidesFrom(difference, reference);
  const wrong = others.flat().sort((a, b) => a - b);
  // The node that `what` names may have been repaired since.
  const isNamed = wrong.length > 1 && wrong.some((node) => what.startsWith(`node ${node}: `));
  const how = isNamed ? what : what.replace(/^node \d+: /, '');
  return `${nodeList(wrong)} ${wrong.length === 1 ? 'differs' : 'differ'} from ${nodeList(own)} in ${table} (${how})`;
}

/** The alarm about one difference. If the operator has to decide, it offers a repair from each side. */
export function alarmOf(difference: Difference, master: number, repair: RepairStatus | null, where: string): Advice {
  const { state = 'operator', right = [], why = '' } = repair ?? {};
  const reference = right.includes(master) ? master : (right[0] ?? master);
  const what = differenceText(difference, reference);
  if (!isAlarm(difference)) return { what, next: REBUILD_ADVICE };
  if (state === 'pending')
    return {
      what,
      next: 'The cluster is finding out which master has written it. That master and one other node must run for this.',
    };
  if (state === 'automatic') {
    const leaves = right.includes(master) ? '' : 'The master switches over first. ';
    const waits = why === '' ? '' : ` At present, ${why}.`;
    return {
      what,
      next: `The cluster is repairing that by itself, with the data of the master that wrote it, which ${nodeList(right)} ${right.length === 1 ? 'has' : 'have'}. ${leaves}The others copy it one at a time, and keep their old data.${waits}`,
    };
  }
  const choices = sidesFrom(difference, reference).map(
    (group) =>
      `\`phxsql repair --from ${group.includes(master) ? master : group[0]}${where}\` keeps the data of ${nodeList(group)}`,
  );
  const known = right.length === 0 ? '' : ` The master that wrote it has the data of ${nodeList(right)}.`;
  return {
    what,
    next: `Nothing is replaced by itself, because ${why}.${known} Look at both sides with \`phxsql sql --direct --node N${where}\`, and decide which data is right: ${choices.join(', and ')}. A majority proves nothing, because MySQL's faults hit all replicas alike.`,
  };
}

export function uncomparedAuthorsText({ subjects, count, authors }: ProofState): string {
  return takeoverText(authors, subjects.map(subjectText), count);
}

const takeoverText = (authors: readonly number[], tables: readonly string[], count: number): string =>
  `the master has taken over before it was compared with ${nodeList(authors)} in ${unprovedText(tables, count)}`;

/** What keeps the check from covering all data. */
export function checkWarnings({ stalled, lastPass, unproved }: CheckStatus, where: string): readonly Advice[] {
  const skipped = (lastPass?.skipped ?? []).filter(({ lasting }) => lasting);
  const { formerMasters = [], tables = [], count = 0 } = unproved ?? {};
  const takeover = {
    what: takeoverText(formerMasters, tables, count),
    next: `If MySQL has replicated that DDL wrongly, clients now get other data there. The cluster finds out as soon as ${nodeList(formerMasters)} can be compared, so bring it back if it is down.`,
  };
  return [
    ...(formerMasters.length === 0 ? [] : [takeover]),
    ...(stalled === null
      ? []
      : [{ what: `the nodes have not been compared for over ten minutes: ${stalled}`, next: 'Remove that cause.' }]),
    ...skipped.map(({ table, why }) => ({
      what: `the check could not compare ${table}: ${why}`,
      next: `Remove that cause, or compare it with \`phxsql verify${table.includes('.') ? ` --table ${shellWord(table)}` : ''}${where}\`.`,
    })),
  ];
}
