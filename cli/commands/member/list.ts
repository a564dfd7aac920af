import { oneLine } from '../../../base/text/one-line.ts';
import { addressText, countOf } from '../../../base/text/wording.ts';
import type { MemberStatus } from '../../../proto/binlogsvr-types.ts';
import { isVerbose, worded } from '../../output.ts';
import { columns } from '../../status-text.ts';
import { behindOf, memberIn, type Seen, statusIn } from './seen.ts';

// This file builds the output of `phxsql member list`.

/** What `phxsql member list --json` prints. Scripts depend on these names. */
export type MemberList = Readonly<{
  /** Each change of the members raises it. */
  configVersion: number;
  /** The number of voters, witnesses included, and how many of them may be lost. */
  voters: number;
  mayLose: number;
  members: readonly MemberEntry[];
}>;

export type MemberEntry = Readonly<{
  node: number;
  kind: MemberStatus['kind'];
  election: MemberStatus['election'];
  maintenance: boolean;
  storeId: string;
  host: string;
  rpc: number;
  rw: number;
  ro: number;
  dump: number;
  mysql: number;
  reachable: boolean;
  /** Whether its store is the one that the log names, and has a vote. Null if it does not answer. */
  voting: boolean | null;
  /** How many log entries its store and its MySQL lack. Null if that is not known. */
  logBehind: number | null;
  mysqlBehind: number | null;
  /** Why it does not work as a member, or ''. */
  reason: string;
}>;

export function memberList(seen: Seen): MemberList {
  const voters = seen.members.filter(({ kind }) => kind !== 'learner').length;
  return {
    configVersion: seen.configVersion,
    voters,
    mayLose: Math.max(0, Math.ceil(voters / 2) - 1),
    members: [...seen.members].sort((a, b) => a.node - b.node).map((member) => entryOf(seen, member)),
  };
}

export function listText(seen: Seen): string {
  const list = memberList(seen);
  const rows = list.members.map((member) => [
    String(member.node),
    member.kind,
    member.maintenance ? 'maintenance' : member.kind === 'voter' ? member.election : '-',
    member.voting === null ? '?' : member.voting ? 'yes' : 'no',
    addressText({ host: member.host, port: member.rpc }),
    member.logBehind === null ? '-' : String(member.logBehind),
    member.mysqlBehind === null ? '-' : String(member.mysqlBehind),
    oneLine(worded(member.reason)),
  ]);
  const head = ['node', 'kind', 'election', 'votes', 'address', 'log behind', 'mysql behind', ''];
  const version = isVerbose() ? ` This is configuration ${list.configVersion}.` : '';
  const summary = `${countOf(list.voters, 'voter')}; the cluster survives the loss of ${list.mayLose || 'none'}.`;
  return [`${summary}${version}`, '', ...columns([head, ...rows])].join('\n');
}

function entryOf(seen: Seen, member: MemberStatus): MemberEntry {
  const { node, kind, election, storeId, maintenance = false } = member;
  const address = seen.nodes.find(({ id }) => id === node);
  const { host = '', rpc = 0, rw = 0, ro = 0, dump = 0, mysql = 0 } = address ?? {};
  const view = statusIn(seen, node)?.view;
  const behind = behindOf(seen, node);
  return {
    node,
    kind,
    election,
    maintenance,
    storeId,
    host,
    rpc,
    rw,
    ro,
    dump,
    mysql,
    reachable: view !== undefined,
    voting: view?.voting ?? null,
    logBehind: behind?.log ?? null,
    mysqlBehind: behind?.mysql ?? null,
    reason: reasonOf(seen, node),
  };
}

function reasonOf(seen: Seen, node: number): string {
  const reply = [...seen.replies].find(([id]) => id === node)?.[1];
  if (reply === undefined) return 'not asked';
  if ('error' in reply) return reply.error;
  const { view } = reply.status;
  if (view.needsClone !== '') return view.needsClone;
  return view.voting || memberIn(seen, node)?.kind === 'learner' ? '' : view.votingReason;
}
