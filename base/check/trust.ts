/**
 * Says whose data the cluster trusts (docs/SAFETY.md, I9). Elections, switchovers, clones, repairs, backups and the
 * read ports all ask `trustOf`, or read its result from a node's view. Every function here is pure.
 */
import { type CheckState, differingFrom, type Finding, groupOf, sidesOf, subjectText } from './check-state.ts';

/**
 * What a node with data says about itself. With `unreadable`, its MySQL cannot open some objects after an upgrade. With
 * `damaged`, it has found damage in its data (damage.ts). With `unlogged`, it may hold writes that are not in the log.
 */
export type SelfReport = Readonly<{ node: number; unreadable: boolean; damaged?: boolean; unlogged?: boolean }>;

export type TrustFacts = Readonly<{
  self: number;
  members: readonly number[];
  /** The master, or the last master while there is none. */
  master: number;
  findings: readonly Finding[];
  /** The reports of this node and of the connected ones. */
  reports: readonly SelfReport[];
}>;

/** `why` is a clause about the node, such as "it cannot read shop.orders". */
export type Suspect = Readonly<{ node: number; why: string }>;

export type Trust = Readonly<{
  /** Every other node is trusted. A node is listed once for each reason. */
  suspects: readonly Suspect[];
  /** The nodes that are known to differ from this one. Nothing automatic replaces its data with theirs. */
  unlike: readonly number[];
}>;

export const FULL_TRUST: Trust = { suspects: [], unlike: [] };

export function trustOf({ self, members, master, findings, reports }: TrustFacts): Trust {
  const reference = referenceOf(findings, master);
  const because = (why: string, nodes: readonly number[]): readonly Suspect[] => nodes.map((node) => ({ node, why }));
  const upgraded = reports.filter(({ unreadable }) => unreadable).map(({ node }) => node);
  const damaged = reports.filter((each) => each.damaged).map(({ node }) => node);
  // Clients have seen the master's unlogged writes, so those do not count against it.
  const unlogged = reports.filter((each) => each.unlogged && each.node !== master).map(({ node }) => node);
  return {
    suspects: [
      ...findings.flatMap((finding) => because(`it cannot read ${subjectText(finding)}`, finding.unreadable ?? [])),
      ...because(`its data differs from that of node ${reference}`, differingFrom(findings, reference)),
      // If no node can read them, none is worse than another.
      ...because('its MySQL cannot read some objects', upgraded.length < reports.length ? upgraded : []),
      ...because('its data is damaged', damaged.length < reports.length ? damaged : []),
      ...because('it may hold writes that are not in the log', unlogged),
    ],
    // Both directions are needed, because one of the two nodes may not have been compared.
    unlike: members.filter(
      (node) => differingFrom(findings, self).includes(node) || differingFrom(findings, node).includes(self),
    ),
  };
}

/**
 * Returns the node whose data counts as right. That is the master, because clients have written and read its data. A
 * suspect does not become right by becoming master, unless most nodes have its data.
 */
export function referenceOf(findings: readonly Finding[], master: number): number {
  for (const finding of findings) {
    const { reference = finding.master } = finding;
    const sides = sidesOf(finding);
    const [own, trusted] = [groupOf(sides, master), groupOf(sides, reference)];
    if (own && trusted && own !== trusted && own.length * 2 <= sides.flat().length) return reference;
  }
  return master;
}

/** Returns why the node is suspect, or '' if it is trusted. */
export const suspicionOf = (suspects: readonly Suspect[], node: number): string =>
  suspects.find((each) => each.node === node)?.why ?? '';

type TrustView = Readonly<{ node: number; trust?: Trust | null; differing?: readonly number[] }>;

/** Returns why the node that sent this view is suspect, or ''. An older build says only whether it differs. */
export function ownSuspicion({ node, trust, differing }: TrustView): string {
  if (trust) return suspicionOf(trust.suspects, node);
  return differing?.includes(node) ? "its data differs from the master's" : '';
}

/**
 * Whether `repair = "auto"` lets a replica replace its data. A former master may have the only right copy. So may a
 * node that was never found equal, because it may have been master before the check began. If most nodes differ from
 * the master, or the master is itself suspect, nobody can tell which side is right.
 */
export function mayRepairItself({ findings, masters, wereEqual }: CheckState, node: number, master: number): boolean {
  if (masters.includes(node) || !wereEqual.includes(node) || referenceOf(findings, master) !== master) return false;
  const isDisputed = findings
    .map(sidesOf)
    .filter(({ length }) => length > 1)
    .some(
      (sides) =>
        groupOf(sides, master) === undefined ||
        sides.some((side) => !side.includes(master) && side.length * 2 > sides.flat().length),
    );
  return differingFrom(findings, master).includes(node) && !isDisputed;
}
