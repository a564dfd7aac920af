// Describes the tables that a node cannot read, by its own report and by the findings of the check.

import { type Finding, subjectText } from '../../../base/check/check-state.ts';
import type { View } from '../../../proto/binlogsvr-types.ts';

export type DamageStatus = Readonly<{
  /** The node that cannot read it. */
  node: number;
  /** SCHEMA.TABLE, or a tablespace that does not belong to one table. */
  table: string;
  /** What is wrong with it. */
  why: string;
  /** False for an error that a clone would not mend, such as a lack of memory. */
  needsClone: boolean;
  /** Why the node has not begun that clone at its last attempt, or null. */
  kept: string | null;
}>;

export function damageStatusOf(views: readonly View[], findings: readonly Finding[]): readonly DamageStatus[] {
  const reported = views.flatMap(({ node, agent }) =>
    (agent?.damage ?? []).map((each) => ({ node, table: subjectText(each), why: each.why, needsClone: true })),
  );
  const found = findings.flatMap(({ unreadable = [], damaged = [], what, ...subject }) =>
    unreadable.map((node) => ({ node, table: subjectText(subject), why: what, needsClone: damaged.includes(node) })),
  );
  const more = found.filter(({ node, table }) => !reported.some((each) => each.node === node && each.table === table));
  return [...reported, ...more]
    .map((each) => ({ ...each, kept: views.find(({ node }) => node === each.node)?.agent?.damageKept || null }))
    .sort((a, b) => a.node - b.node);
}

export type DamageFacts = Readonly<{
  master: number | null;
  isPaused: boolean;
  /** The nodes with data that are not known to be damaged, with those that could be a donor now marked. */
  others: readonly Readonly<{ id: number; isDonor: boolean }>[];
}>;

/** Says what happens next to a node that cannot read a table, and what the operator can do. */
export function damageAdvice(damage: DamageStatus, { master, isPaused, others }: DamageFacts, where: string): string {
  const { node, needsClone, kept } = damage;
  const logs = `\`phxsql logs --node ${node}${where}\``;
  if (!needsClone) return `Read ${logs} and remove the cause. The check then reads the table again.`;
  if (others.length === 0) {
    return 'No node is free of damage, so none is re-cloned. Drop the table and restore it from a backup, or from a dump of a node that can read it.';
  }
  const donor = others.find(({ isDonor }) => isDonor);
  if (donor === undefined) return 'It keeps its data until a trusted node is in service, and then clones that node.';
  const repair = `\`phxsql repair ${node} --from ${donor.id}${where}\``;
  if (isPaused) return `Nothing is re-cloned during the pause. Run \`phxsql resume${where}\` or ${repair}.`;
  if (kept !== null) return `It is not re-cloned for now: ${kept}. When that is resolved, ${repair} replaces the data.`;
  const first = node === master ? 'switches over, and then ' : '';
  return `It ${first}clones a trusted node within a few minutes. If it does not, read ${logs}. Check its disk with smartctl and dmesg.`;
}
