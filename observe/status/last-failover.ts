import type { NodeId } from '../../base/brands.ts';
import { oneLine } from '../../base/text/one-line.ts';
import type { MasterChange } from '../../proto/binlogsvr-types.ts';
import type { Reply } from './reply.ts';

// This file reconstructs the last change of master from the nodes' reports.

/** What the nodes report about the last change of master, each by its own clock. */
export type LastFailover = Readonly<{
  /** The epoch that began with it. */
  epoch: number;
  kind: MasterChange['kind'];
  /** 0 if no node remembers it. */
  from: number;
  to: number;
  /**
   * The time from the new master's first mark to the first write. Null if nothing was written yet, or it is not known.
   */
  toFirstWriteMs: number | null;
  accounts: readonly NodeAccount[];
}>;

export type NodeAccount = Readonly<{
  node: number;
  side: MasterChange['side'];
  /** The time of its first mark by that node's wall clock, in ISO 8601. */
  beganAt: string;
  /** Milliseconds since then. */
  ms: Readonly<Record<string, number>>;
  end: string;
}>;

/** Since when the master has accepted writes and why it became master, as it reports itself. */
export type Mastership = Readonly<{
  /** ISO 8601, by its wall clock. */
  since: string;
  why: string;
}>;

/** For the master of `epoch`. Returns null if its agent has restarted since and so has forgotten. */
export function mastershipOf(epoch: number, replies: ReadonlyMap<NodeId, Reply>): Mastership | null {
  const last = lastFailover(replies);
  const next = last?.accounts.find(({ side }) => side === 'next');
  if (last === null || last.epoch !== epoch || next === undefined) return null;
  const since = new Date(Date.parse(next.beganAt) + (next.ms['promoted'] ?? 0)).toISOString();
  return { since, why: whyMaster(last, next) };
}

function whyMaster({ epoch, kind, from, to, accounts }: LastFailover, next: NodeAccount): string {
  if (from === 0) return epoch === 1 ? 'first start of the cluster' : 'elected';
  if (kind === 'switchover') return `switchover from node ${from}`;
  if (from === to) return 'elected again';
  if ('expired' in next.ms) return `node ${from} was lost`;
  const died = accounts.some(({ side, ms }) => side === 'former' && 'mysqld gone' in ms);
  return died ? `mysqld of node ${from} ended` : `node ${from} stepped down`;
}

/** Returns the newest change of master that any node reports, or null. A switchover that was undone does not count. */
export function lastFailover(replies: ReadonlyMap<NodeId, Reply>): LastFailover | null {
  const told: { node: number; turn: MasterChange }[] = [];
  for (const [node, reply] of replies) {
    if (!('status' in reply)) continue;
    for (const turn of reply.status.turns ?? []) {
      if (!turn.marks.some(({ name }) => name === 'undone')) told.push({ node, turn });
    }
  }
  const epoch = Math.max(0, ...told.map(({ turn }) => turn.epoch));
  const of = told.filter(({ turn }) => turn.epoch === epoch);
  const [first] = of;
  if (first === undefined) return null;
  const side = (which: MasterChange['side']) => of.filter(({ turn }) => turn.side === which).at(-1);
  const next = side('next');
  return {
    epoch,
    kind: (next ?? first).turn.kind,
    from: side('former')?.node ?? next?.turn.after ?? 0,
    to: next?.node ?? 0,
    toFirstWriteMs: next?.turn.marks.find(({ name }) => name === 'first write')?.ms ?? null,
    accounts: [side('former'), next].filter((each) => each !== undefined).map(({ node, turn }) => account(node, turn)),
  };
}

function account(node: number, { side, atWall, marks, end }: MasterChange): NodeAccount {
  const ms = Object.fromEntries(marks.map((mark) => [mark.name, mark.ms]));
  return { node, side, beganAt: new Date(atWall).toISOString(), ms, end };
}

export function lastFailoverText(last: LastFailover | null): string {
  if (last === null)
    return 'There is nothing to show: no node remembers a change of master, among those that have answered. A node forgets it at a restart.';
  const { epoch, kind, from, to, accounts } = last;
  const nodes = `${to === 0 ? 'an unknown node' : `node ${to}`}${from === 0 ? '' : ` after node ${from}`}`;
  return [
    `last change of master: ${nodes}, ${epoch === 1 ? 'first start of the cluster' : kind}`,
    ...accounts.flatMap(({ node, side, beganAt, ms, end }) => [
      '',
      `  node ${node}, ${side === 'former' ? 'the former master' : 'the next master'}: ${end}`,
      `    ${beganAt} by its clock, then`,
      ...Object.entries(ms).map(([name, at]) => `    ${String(at).padStart(6)} ms  ${name}`),
    ]),
    '',
    'Each node counts from its own first step. The clocks of the nodes may differ.',
  ]
    .map(oneLine)
    .join('\n');
}
