// What the status page shows, in the words that `phxsql status` uses. The page only lays it out.

import { dirname } from 'node:path';
import { sentence, shellWord } from '../../base/text/wording.ts';
import type { NodeConfig } from '../../config/config.ts';
import { GtidSet } from '../../mysql/gtid/gtid-set.ts';
import type { ActivityNote } from '../../proto/binlogsvr-types.ts';
import type { MergedEntry } from '../journal/merge.ts';
import { backupText } from '../status/backup-status.ts';
import { readerTable } from '../status/consumer-status.ts';
import { checkText } from '../status/data/check-status.ts';
import { freeText, usesText } from '../status/disk-status.ts';
import { plainWords } from '../status/plain-words.ts';
import { type ClusterStatus, type NodeState, nodeFailureOf } from '../status/status.ts';
import { type Problem, problemsOf, problemText, type Verdict, verdictOf } from '../status/verdict.ts';

type NodeView = Readonly<{ role: string; severity: Verdict['severity']; reason: string }>;

export type PageData = Readonly<{
  status: ClusterStatus;
  verdict: Verdict;
  problems: readonly Readonly<{ level: Problem['level']; text: string; next: string }>[];
  /** Why the master became the master. */
  masterReason: string;
  /** When the nodes were last compared and with what result, or ''. */
  check: string;
  /** The age of the newest backup and the state of the archive, or ''. */
  backup: string;
  /** What the master's mysqld is doing. */
  activity: readonly ActivityNote[];
  nodeViews: Readonly<Record<string, NodeView>>;
  /** For each node, the free space and the largest uses of each of its disks. */
  disks: Readonly<Record<string, readonly string[]>>;
  /** For each node, how many transactions of the log its MySQL has yet to execute. */
  gaps: Readonly<Record<string, number>>;
  /** The consumers and the named holds as a table, titles first. */
  readers: readonly (readonly string[])[];
}>;

/** The flag that makes a suggested command find this cluster when it is run on this node's host. */
export function commandFlagsOf({ file, mysqlInstallFile }: Pick<NodeConfig, 'file' | 'mysqlInstallFile'>): string {
  // Only the nodes of a one-machine cluster share a MySQL installation. Their files are DIR/node-N/node.toml.
  return mysqlInstallFile === null ? ` --config ${shellWord(file)}` : ` --dir ${shellWord(dirname(dirname(file)))}`;
}

export function pageDataOf(status: ClusterStatus, commandFlags: string): PageData {
  const problems = problemsOf(status, commandFlags);
  return {
    status,
    verdict: verdictOf(status, commandFlags),
    problems: problems.map(({ level, next, ...problem }) => ({ level, next, text: plainWords(problemText(problem)) })),
    masterReason: status.mastership?.why ?? '',
    check: status.check === undefined ? '' : checkText(status.check),
    backup: status.backup === undefined ? '' : backupText(status.backup),
    activity: (status.activity ?? []).map(({ text, remedy }) => ({ text: sentence(text), remedy })),
    nodeViews: Object.fromEntries(status.nodes.map((node) => [node.id, nodeViewOf(node, status, problems)])),
    disks: Object.fromEntries(
      status.nodes.map(({ id, disks = [] }) => [
        id,
        disks.map((disk) => `${freeText(disk)} free (${usesText(disk, 3)})`),
      ]),
    ),
    gaps: gapsOf(status),
    readers: readerTable(status),
  };
}

function nodeViewOf(node: NodeState, status: ClusterStatus, problems: readonly Problem[]): NodeView {
  const role = node.state === 'slave' ? (node.kind === 'learner' ? 'replica, no vote' : 'replica') : node.state;
  const cause = causeOf(node, status);
  const reason = cause === '' ? '' : sentence(plainWords(cause));
  if (['down', 'failed', 'removed'].includes(node.state)) return { role, severity: 'critical', reason };
  if (node.serving && status.check?.differing.includes(node.id)) {
    return { role, severity: 'warning', reason: `Its data differs from the master's. ${reason}`.trimEnd() };
  }
  const isHealthy = node.serving && !problems.some((problem) => problem.node === node.id);
  return { role, severity: isHealthy ? 'ok' : 'warning', reason };
}

/** What a node's card says under its facts. It is empty for a healthy node. */
function causeOf(node: NodeState, { writesStopped }: ClusterStatus): string {
  const { reachable, serving, elected, reason, notes } = node;
  if (!reachable) return nodeFailureOf(node).words;
  if (serving) return notes.map(({ text }) => text).join('; ');
  return elected && writesStopped !== null
    ? `it was elected master, but cannot accept writes: ${writesStopped}`
    : reason;
}

function gapsOf({ gtid, nodes }: ClusterStatus): PageData['gaps'] {
  const log = GtidSet.parse(gtid);
  return Object.fromEntries(
    nodes.flatMap(({ id, gtidExecuted }) =>
      gtidExecuted === null ? [] : [[String(id), log.subtract(GtidSet.parse(gtidExecuted)).count()] as const],
    ),
  );
}

/** Adds `text`, the event as one line for people. */
export function withEventText(entry: MergedEntry): MergedEntry & Readonly<{ text: string }> {
  const { kind, what, facts } = entry;
  const words = kind === 'role' && 'to' in facts ? `${String(facts['from'])} → ${String(facts['to'])}` : what;
  const cause = plainWords(String(facts['reason'] ?? facts['how'] ?? facts['end'] ?? ''));
  return { ...entry, text: plainWords(words.includes(cause) ? words : `${words} (${cause})`) };
}
