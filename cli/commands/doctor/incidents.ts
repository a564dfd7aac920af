// Reports what went wrong on a node in the last day, even if the node is healthy again.

import { INCIDENTS } from '../../../base/journal.ts';
import { countOf } from '../../../base/text/wording.ts';
import type { JournalEntry } from '../../../observe/journal/entry.ts';
import { type Finding, ok, warning } from './finding.ts';
import type { Journal } from './journals.ts';

const DAY_MS = 86_400_000;

export const judgeLastDay = (journals: readonly Journal[], now: number, where: string): readonly Finding[] =>
  journals.flatMap(({ node, entries }) =>
    judgeIncidents(
      node,
      entries.filter(({ at }) => at >= now - DAY_MS),
      where,
    ),
  );

export function judgeIncidents(node: number, entries: readonly JournalEntry[], where: string): readonly Finding[] {
  const named = (text: string): JournalEntry[] =>
    entries.filter(({ what }) => what === text).sort((a, b) => a.at - b.at);
  const crashes = judgeCrashes(node, named(INCIDENTS.crash), where);
  const shortage = named(INCIDENTS.noFiles).at(-1);
  if (shortage === undefined) return [crashes];
  const what = `its proxy refused clients at ${timeOf(shortage)}, because it may open only ${shortage.facts['limit']} files`;
  const remedy =
    'Raise the hard limit with LimitNOFILE in the systemd unit, --ulimit nofile in Docker, or `ulimit -n`. ' +
    'Then stop and start the node.';
  return [crashes, warning('open files', node, what, remedy)];
}

function judgeCrashes(node: number, crashes: readonly JournalEntry[], where: string): Finding {
  const last = crashes.at(-1);
  if (last === undefined) return ok('crashes', node, 'it has recorded no crash of its mysqld in the last day');
  const what = `its mysqld crashed ${countOf(crashes.length, 'time')} in the last day, most recently at ${timeOf(last)}`;
  const remedy =
    last.facts['signal'] === 'SIGKILL'
      ? 'Something other than the node killed it. Look for "Out of memory" in the kernel log of that host.'
      : `MySQL's error log has the cause. Run \`phxsql logs --node ${node} --process mysqld${where}\`.`;
  return warning('crashes', node, what, remedy);
}

const timeOf = ({ at }: JournalEntry): string => `${new Date(at).toISOString().slice(0, 19).replace('T', ' ')} UTC`;
