/** Keeps the list of confirmed differences up to date. All functions are pure. */
import {
  type Aspect,
  type Finding,
  type Groups,
  groupOf,
  isAlarm,
  type Subject,
  subjectKey,
} from '../../base/check-state.ts';
import { referenceOf } from '../../base/trust.ts';
import { groupsOf } from './compare.ts';

/**
 * The list is part of the replicated state, so it is bounded. Beyond this length it takes only a finding that tells
 * nodes apart which no other does, because elections and repairs must know of every node that differs.
 */
export const FINDINGS_MAX = 10;
const WHAT_CHARS_MAX = 200;

type Topic = Subject & Readonly<{ aspect: Aspect }>;

export const topicOf = (topic: Topic): string => `${subjectKey(topic)}\0${topic.aspect}`;

/**
 * Names the group of `node` in `groups`. A node that they lack goes with the nodes that `other` puts beside it, and
 * stays apart if they lack all of those.
 */
function labelIn(groups: Groups, other: Groups, node: number): string {
  const beside = groupOf(other, node) ?? [];
  const group = [node, ...beside].map((each) => groupOf(groups, each)).find((each) => each !== undefined);
  return group === undefined ? `apart with ${beside[0]}` : `with ${group[0]}`;
}

const regrouped = (a: Groups, b: Groups, label: (node: number) => string): Groups =>
  groupsOf(new Map([...a, ...b].flat().map((node) => [node, label(node)])));

/** Adds what one chunk or definition has shown. Nodes stay together only if they are equal in this and in the rest. */
export function withMismatch(findings: readonly Finding[], found: Finding): readonly Finding[] {
  const old = findings.find((each) => topicOf(each) === topicOf(found));
  if (old !== undefined) {
    const label = (node: number): string =>
      `${labelIn(old.groups, found.groups, node)}, ${labelIn(found.groups, old.groups, node)}`;
    const groups = regrouped(old.groups, found.groups, label);
    return findings.map((each) => (each === old ? { ...old, groups, master: found.master } : each));
  }
  const areApart = ({ groups }: Finding, a: number, b: number): boolean =>
    [a, b].every((node) => groupOf(groups, node) !== undefined) && groupOf(groups, a) !== groupOf(groups, b);
  const nodes = found.groups.flat();
  // Warnings must not keep an alarm out of the list.
  const rivals = isAlarm(found) ? findings.filter(isAlarm) : findings;
  const tellsMore =
    isAlarm(found) &&
    nodes.some((a) => nodes.some((b) => areApart(found, a, b) && !rivals.some((each) => areApart(each, a, b))));
  if (rivals.length >= FINDINGS_MAX + (tellsMore ? 32 : 0)) return findings;
  const reference = referenceOf(findings, found.master);
  return [...findings, { ...found, reference, what: found.what.slice(0, WHAT_CHARS_MAX) }];
}

function changed(findings: readonly Finding[], change: (finding: Finding) => Finding): readonly Finding[] {
  return findings.map(change).filter(({ groups }) => groups.length > 1);
}

/** A complete comparison replaces what was known of the nodes that took part. It ends a finding if all are equal. */
export function withOutcome(
  findings: readonly Finding[],
  topic: Topic,
  groups: Groups,
  master: number,
): readonly Finding[] {
  return changed(findings, (old) =>
    topicOf(old) === topicOf(topic)
      ? { ...old, master, groups: regrouped(old.groups, groups, (node) => labelIn(groups, old.groups, node)) }
      : old,
  );
}

/** A clone has its donor's data. */
export function withClone(findings: readonly Finding[], node: number, donor: number): readonly Finding[] {
  return changed(findings, (old) => ({
    ...old,
    groups: old.groups
      .map((group) => [...group.filter((each) => each !== node), ...(group.includes(donor) ? [node] : [])])
      .map((group) => group.sort((a, b) => a - b))
      .filter(({ length }) => length > 0),
  }));
}

/** Forgets the nodes that are no longer members. */
export function withMembers(findings: readonly Finding[], members: readonly number[]): readonly Finding[] {
  return changed(findings, (old) => ({
    ...old,
    groups: old.groups
      .map((group) => group.filter((node) => members.includes(node)))
      .filter(({ length }) => length > 0),
  }));
}
