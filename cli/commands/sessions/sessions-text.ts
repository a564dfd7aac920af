// Formats the sessions of a cluster for people.

import { oneLine } from '../../../base/text/one-line.ts';
import { durationText } from '../../../base/text/wording.ts';
import { columns } from '../../status-text.ts';
import type { ClusterSession } from './cluster-sessions.ts';

const HEADINGS = ['node', 'id', 'client', 'via', 'user', 'database', 'transaction', 'time', 'statement'];
const STATEMENT_CHARS_MAX = 100;

export function sessionsText(sessions: readonly ClusterSession[]): string {
  const rows = [HEADINGS, ...sessions.map(cellsOf)];
  const ties = sessions.map(tieOf);
  // The statement stays last, because it is long.
  const withTies = rows.map((cells, i) => cells.toSpliced(-1, 0, i === 0 ? 'tied to the master' : ties[i - 1] || '-'));
  return columns((ties.some(Boolean) ? withTies : rows).map((cells) => cells.map(oneLine))).join('\n');
}

function tieOf({ readsOnMaster, endsWithMaster }: ClusterSession): string {
  if (readsOnMaster !== null && readsOnMaster === endsWithMaster) return `reads and ends there: ${readsOnMaster}`;
  const parts = [readsOnMaster && `reads there: ${readsOnMaster}`, endsWithMaster && `ends there: ${endsWithMaster}`];
  return parts.filter(Boolean).join('; ');
}

function cellsOf(session: ClusterSession): readonly string[] {
  const { node, id, client, via, user, host, database, transactionMs, seconds } = session;
  const origin = [
    String(node),
    String(id),
    client ?? '?',
    via === null ? (host ?? '?') : `node ${via.node} ${via.port}`,
  ];
  if (user === null) return [...origin, ...HEADINGS.slice(origin.length).map(() => '?')];
  const age = transactionMs === null ? '-' : durationText(transactionMs);
  return [...origin, user, database ?? '-', age, `${seconds} s`, activityOf(session)];
}

function activityOf({ command, state, statement }: ClusterSession): string {
  if (statement === null) return command === 'Sleep' ? '(idle)' : `(${command})`;
  const text = statement.length > STATEMENT_CHARS_MAX ? `${statement.slice(0, STATEMENT_CHARS_MAX)}...` : statement;
  return state === null ? text : `${text}  (${state})`;
}
