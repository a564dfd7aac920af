/** Writes an event for each alarm of the background check that begins, changes or ends. */
import { type CheckState, differencesIn, type Finding, isAlarm, subjectText } from '../../base/check/check-state.ts';
import { cannotRead } from '../../base/check/damage.ts';
import type { Logger } from '../../base/ports.ts';
import { nodeList } from '../../base/text/wording.ts';
import { alarmOf } from '../status/data/check-status.ts';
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
    if (JSON.stringify(same(before.findings, finding)?.groups) === JSON.stringify(groups)) continue;
    const { what, next } = alarmOf({ ...finding, table: subjectText(finding) }, self, after.masters, '');
    log.event('check', what, {
      alarm: isAlarm(finding),
      ...(isAlarm(finding) ? {} : { warning: true }),
      table: subjectText(finding),
      aspect,
      groups,
      next,
    });
  }
  for (const finding of before.findings.filter((each) => same(after.findings, each) === undefined)) {
    const [table, { aspect }] = [subjectText(finding), finding];
    const how = finding.unreadable ? 'no node is suspect any more because of' : 'the nodes no longer differ in';
    log.event('check', `${how} ${table}`, { alarm: false, table, aspect });
  }
}
