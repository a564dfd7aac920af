/** What stands in the way of an upgrade: nodes that are too old, and objects that a new MySQL cannot open. */
import { tooOld } from '../../binlogsvr/core/state/log-version.ts';
import type { Reply } from './reply.ts';

/** Returns one sentence for each node that its peers refuse because of its release. */
export function tooOldWarnings(replies: ReadonlyMap<number, Reply>): readonly string[] {
  const links = [...replies.values()].flatMap((reply) => ('status' in reply ? reply.status.peers : []));
  const refused = links.filter(({ node, reason }) => reason.startsWith(tooOld(node)));
  return [...new Set(refused.map(({ reason }) => `N${reason.slice(1)}.`))];
}

/** Whether either node refuses the other because of its release. Other advice about their link would mislead. */
export function isRefusedForAge(replies: ReadonlyMap<number, Reply>, one: number, other: number): boolean {
  const refuses = (from: number, to: number): boolean => {
    const reply = replies.get(from);
    const peers = reply !== undefined && 'status' in reply ? reply.status.peers : [];
    return peers.some(({ reason }) => reason.startsWith(tooOld(to)));
  };
  return refuses(one, other) || refuses(other, one);
}

/** Each entry of `objects` names an object and MySQL's error. A node names at most 20. */
export type UnreadableObjects = Readonly<{ node: number; mysqlVersion: string; objects: readonly string[] }>;

export function unreadableIn(replies: ReadonlyMap<number, Reply>): readonly UnreadableObjects[] {
  return [...replies].flatMap(([node, reply]) => {
    const { unreadable: objects = [], mysqlVersion = '' } = ('status' in reply ? reply.status.view.agent : null) ?? {};
    return objects.length === 0 ? [] : { node, mysqlVersion, objects };
  });
}

/** It continues "node 2". */
export const unreadableText = ({ mysqlVersion, objects }: UnreadableObjects): string =>
  `cannot read these with MySQL ${mysqlVersion}: ${objects.join('; ')}`;

export const UNREADABLE_REMEDY =
  'Upgrade no other node. Take this one back to the old MySQL, change those objects, and run `phxsql upgrade check`.';

/** Whether the only objection is a check that has not ended yet, so that waiting can help. */
export const isStillChecking = (replies: ReadonlyMap<number, Reply>): boolean =>
  unreadableIn(replies).length === 0 && upgradeObjection(replies) !== null;

/** Returns why an upgrade should not go on, or null. `among` chooses the nodes by their MySQL version. */
export function upgradeObjection(
  replies: ReadonlyMap<number, Reply>,
  among = (_version: string): boolean => true,
): string | null {
  const broken = unreadableIn(replies).find(({ mysqlVersion }) => among(mysqlVersion));
  if (broken !== undefined) return `node ${broken.node} ${unreadableText(broken)}`;
  for (const [node, reply] of replies) {
    const agent = 'status' in reply ? reply.status.view.agent : null;
    if (agent?.checksObjects && among(agent.mysqlVersion ?? '')) return `node ${node} is still checking its objects`;
  }
  return null;
}
