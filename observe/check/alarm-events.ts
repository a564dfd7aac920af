/** Writes an event for each alarm of the background check that begins, changes or ends. */
import { type CheckState, differencesIn, type Finding, isAlarm, subjectText } from '../../base/check/check-state.ts';
import { cannotRead } from '../../base/check/damage.ts';
import { tablesText } from '../../base/check/fault.ts';
import type { Logger } from '../../base/ports.ts';
import { nodeList } from '../../base/text/wording.ts';
import { differenceText, REBUILD_ADVICE, uncomparedAuthorsText } from '../status/data/check-status.ts';
import { topicOf } from './findings.ts';

export function recordAlarms(before: CheckState, after: CheckState, self: number, log: Logger): void {
  const same = (list: readonly Finding[], finding: Finding): Finding | undefined =>
    list.find((each) => topicOf(each) === topicOf(finding));
  for (const finding of after.findings) {
    const { unreadable, aspect, what } = finding;
    if (unreadable === undefined || same(before.findings, finding)?.unreadable?.join() === unreadable.join()) continue;
    const facts = { alarm: true, table: subjectText(finding), aspect, unreadable };
    log.event('check', `${nodeList(unreadable)} ${cannotRead(finding)} (${what})`, facts);
  }
  for (const finding of differencesIn(after.findings)) {
    const { groups, aspect } = finding;
    const old = same(before.findings, finding);
    if (JSON.stringify(old?.groups) === JSON.stringify(groups) && old?.isExact === finding.isExact) continue;
    const what = differenceText({ ...finding, table: subjectText(finding) }, self);
    log.event('check', what, {
      alarm: isAlarm(finding),
      ...(isAlarm(finding) ? {} : { warning: true }),
      table: subjectText(finding),
      aspect,
      groups,
      next: isAlarm(finding)
        ? 'Run `phxsql status` to see whether the cluster repairs that by itself.'
        : REBUILD_ADVICE,
    });
  }
  for (const finding of before.findings.filter((each) => same(after.findings, each) === undefined)) {
    const [table, { aspect }] = [subjectText(finding), finding];
    const how = finding.unreadable ? 'no node is suspect any more because of' : 'the nodes no longer differ in';
    log.event('check', `${how} ${table}`, { alarm: false, table, aspect });
  }
  const fault = after.faults?.at(-1);
  if (before.faults?.at(-1)?.isActive && fault?.isActive === false) {
    const what = `a restore across the difference in ${tablesText([fault])} may be wrong, so a new backup is needed unless one has copied the right data since`;
    log.event('check', what, {
      next: 'Run `phxsql backup create`, unless [backup] has a schedule, which then takes one by itself.',
    });
  }
}

/** Writes an event when a master finds that it has taken over without a proof. */
export function recordUnproved(before: CheckState, { proof }: CheckState, log: Logger): void {
  if (proof?.authors.some((node) => !before.proof?.authors.includes(node)))
    log.event('check', uncomparedAuthorsText(proof), { tables: proof.subjects.map(subjectText) });
}
