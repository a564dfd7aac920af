/**
 * Says whose data the cluster trusts (docs/SAFETY.md, I9). Elections, switchovers, clones, repairs, backups and the
 * read ports all ask `trustOf`, or read its result from a node's view. Every function here is pure.
 */
import { differingFrom, type Finding, groupOf, sidesOf, subjectText } from './check-state.ts';
import type { OwnWrites } from './proof.ts';
import { rightNodes } from './repair-verdict.ts';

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
  unproved?: readonly number[];
}>;

/** `why` is a clause about the node, such as "it cannot read shop.orders". With `differs`, it is known to have other data. */
export type Suspect = Readonly<{ node: number; why: string; differs?: true }>;

export type Trust = Readonly<{
  /** Every other node is trusted. A node is listed once for each reason. */
  suspects: readonly Suspect[];
  /** The nodes that are known to differ from this one. Nothing automatic replaces its data with theirs. */
  unlike: readonly number[];
  /** The nodes that have yet to be compared with the master (proof.ts). That alone does not make them suspect. */
  unproved: readonly number[];
  /**
   * These count as `unlike` if this node cannot apply a transaction. It has run DDL as master, and has not been compared
   * in that yet, so it may have the only right copy.
   */
  unlikeIfStopped?: readonly number[];
  /** This node has written rows as master, and has not been found equal since. */
  ownWrites?: OwnWrites | null;
}>;

export const FULL_TRUST: Trust = { suspects: [], unlike: [], unproved: [] };

export function trustOf({ self, members, master, findings, reports, unproved = [] }: TrustFacts): Trust {
  const reference = referenceOf(findings, master);
  const because = (why: string, nodes: readonly number[]): readonly Suspect[] => nodes.map((node) => ({ node, why }));
  const upgraded = reports.filter(({ unreadable }) => unreadable).map(({ node }) => node);
  const damaged = reports.filter((each) => each.damaged).map(({ node }) => node);
  // Clients have seen the master's unlogged writes, so those do not count against it.
  const unlogged = reports.filter((each) => each.unlogged && each.node !== master).map(({ node }) => node);
  return {
    suspects: [
      ...findings.flatMap((finding) => because(`it cannot read ${subjectText(finding)}`, finding.unreadable ?? [])),
      ...differingFrom(findings, reference).map(
        (node): Suspect => ({ node, why: `its data differs from that of node ${reference}`, differs: true }),
      ),
      // If no node can read them, none is worse than another.
      ...because('its MySQL cannot read some objects', upgraded.length < reports.length ? upgraded : []),
      ...because('its data is damaged', damaged.length < reports.length ? damaged : []),
      ...because('it may hold writes that are not in the log', unlogged),
    ],
    // Both directions are needed, because one of the two nodes may not have been compared.
    unlike: members.filter(
      (node) => differingFrom(findings, self).includes(node) || differingFrom(findings, node).includes(self),
    ),
    unproved,
  };
}

/**
 * Returns the node whose data counts as right, which is that of the master that wrote it. If that is not certain, it is
 * the present master, whose data clients use. But a suspect does not become right by becoming master, unless most nodes
 * have its data.
 */
export function referenceOf(findings: readonly Finding[], master: number): number {
  const right = rightNodes(findings);
  if (right[0] !== undefined) return right.includes(master) ? master : right[0];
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

type TrustView = Readonly<{ node: number; trust?: Trust | null }>;

/** Returns why the node that sent this view is suspect, or ''. */
export function ownSuspicion({ node, trust }: TrustView): string {
  return suspicionOf(trust?.suspects ?? [], node);
}
