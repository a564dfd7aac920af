/** Keeps the list of confirmed differences up to date. All functions are pure. */
import {
  differencesIn,
  type Finding,
  type Groups,
  groupOf,
  isAlarm,
  type Subject,
  subjectKey,
} from '../../base/check/check-state.ts';
import { referenceOf } from '../../base/check/trust.ts';
import { groupsOf } from '../../compare/compare.ts';
import type { Readability } from '../../compare/readability.ts';

/**
 * The list is part of the replicated state, so it is bounded. Beyond this length it takes only a finding that tells
 * nodes apart which no other does, or that may have another writer, because elections and repairs must know of those.
 */
export const FINDINGS_MAX = 10;
const WHAT_CHARS_MAX = 200;

type Topic = Subject & Pick<Finding, 'aspect' | 'unreadable'>;

/** That a node cannot read a table is a finding of its own, beside any difference in that table. */
export const topicOf = (topic: Topic): string =>
  `${subjectKey(topic)}\0${topic.unreadable ? 'unreadable' : topic.aspect}`;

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

/** A node that is new in a finding may have differed for longer, so the log is searched from the earlier position. */
function joinedTraces(old: Finding, found: Finding): Pick<Finding, 'writers' | 'tracedUpTo' | 'tracedIn'> {
  return {
    writers: [...new Set([...(old.writers ?? []), ...(found.writers ?? [])])].sort((a, b) => a - b),
    tracedUpTo: Math.min(old.tracedUpTo ?? 0, found.tracedUpTo ?? 0),
    tracedIn: old.tracedIn === found.tracedIn ? old.tracedIn : undefined,
  };
}

/** Adds what one chunk or definition has shown. Nodes stay together only if they are equal in this and in the rest. */
export function withMismatch(findings: readonly Finding[], found: Finding): readonly Finding[] {
  const old = findings.find((each) => topicOf(each) === topicOf(found));
  if (old !== undefined) {
    const label = (node: number): string =>
      `${labelIn(old.groups, found.groups, node)}, ${labelIn(found.groups, old.groups, node)}`;
    const groups = regrouped(old.groups, found.groups, label);
    const exact = found.isExact && { isExact: true, groups: old.isExact ? groups : found.groups, what: found.what };
    const isNews = isAlarm(found) && (!isAlarm(old) || JSON.stringify(groups) !== JSON.stringify(old.groups));
    const changed = { ...old, groups, master: found.master, ...exact, ...(isNews && joinedTraces(old, found)) };
    return findings.map((each) => (each === old ? changed : each));
  }
  const areApart = ({ groups }: Finding, a: number, b: number): boolean =>
    [a, b].every((node) => groupOf(groups, node) !== undefined) && groupOf(groups, a) !== groupOf(groups, b);
  const nodes = found.groups.flat();
  // Warnings and unreadable tables must not keep a difference out of the list.
  const rivals = isAlarm(found) ? differencesIn(findings).filter(isAlarm) : findings;
  const hasKnownWriters =
    found.tracedIn !== undefined &&
    rivals.some(({ writers }) => found.writers?.every((node) => writers?.includes(node)));
  const tellsMore =
    isAlarm(found) &&
    ((found.writers !== undefined && !hasKnownWriters) ||
      nodes.some((a) => nodes.some((b) => areApart(found, a, b) && !rivals.some((each) => areApart(each, a, b)))));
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

/**
 * Takes which nodes could read a table and which could not. An absent node stays as it was. If no node could read the
 * table, none is accused.
 */
export function withReadability(
  findings: readonly Finding[],
  found: Subject & Pick<Finding, 'master' | 'at'>,
  { readable, unreadable: failed }: Pick<Readability, 'readable' | 'unreadable'>,
): readonly Finding[] {
  const old = findings.find((each) => each.unreadable && subjectKey(each) === subjectKey(found));
  const others = findings.filter((each) => each !== old);
  const isAbsent = (node: number): boolean => !readable.includes(node) && !failed.some((each) => each.node === node);
  const merged = (before: readonly number[] = [], now = failed): readonly number[] =>
    [...before.filter(isAbsent), ...now.map(({ node }) => node)].sort((a, b) => a - b);
  const unreadable = merged(old?.unreadable);
  const damaged = merged(
    old?.damaged,
    failed.filter(({ isDamage }) => isDamage),
  );
  if (readable.length === 0 || unreadable.length === 0) return others;
  const tellsMore =
    unreadable.some((node) => !others.some((each) => each.unreadable?.includes(node))) ||
    damaged.some((node) => !others.some((each) => each.damaged?.includes(node)));
  if (old === undefined && findings.length >= FINDINGS_MAX && !tellsMore) return findings;
  const what = failed[0]?.why ?? old?.what ?? '';
  // An older build knows only the groups, by which it elects these nodes last.
  const groups = [readable, unreadable];
  const finding: Finding = { ...found, at: old?.at ?? found.at, aspect: 'rows', groups, unreadable, damaged, what };
  return old === undefined ? [...findings, finding] : findings.map((each) => (each === old ? finding : each));
}

/** Keeps only some of the nodes in a finding. */
function only(finding: Finding, isKept: (node: number) => boolean): Finding {
  const { groups, unreadable, damaged = [] } = finding;
  return {
    ...finding,
    groups: groups.map((group) => group.filter(isKept)).filter(({ length }) => length > 0),
    ...(unreadable && { unreadable: unreadable.filter(isKept), damaged: damaged.filter(isKept) }),
  };
}

/** A clone has its donor's data. Whether it can read a table is found out anew. */
export function withClone(findings: readonly Finding[], node: number, donor: number): readonly Finding[] {
  const joined = (group: readonly number[]): readonly number[] =>
    group.includes(donor) ? [...group, node].sort((a, b) => a - b) : group;
  return changed(findings, (old) => {
    // A master that has taken the other side's data no longer stands for what it wrote.
    const hasLeft = groupOf(old.groups, node)?.includes(donor) === false && old.writers?.includes(node);
    const writers = hasLeft && { writers: old.writers?.map((each) => (each === node ? 0 : each)) };
    const rest = { ...only(old, (each) => each !== node), ...writers };
    if (old.unreadable?.includes(donor)) return rest;
    // In another order than a comparison gives them, the same groups would count as a new difference.
    const groups = rest.groups.map(joined);
    return { ...rest, groups: old.unreadable ? groups : groups.toSorted(([a = 0], [b = 0]) => a - b) };
  });
}

/** The node has other data than was compared, so it is on no side and stands for nothing that it wrote. */
export function withoutNode(findings: readonly Finding[], node: number): readonly Finding[] {
  return changed(findings, (old) => ({
    ...only(old, (each) => each !== node),
    ...(old.writers && { writers: [...new Set(old.writers.map((each) => (each === node ? 0 : each)))] }),
  }));
}

/** Forgets the nodes that are no longer members. */
export function withMembers(findings: readonly Finding[], members: readonly number[]): readonly Finding[] {
  return changed(findings, (old) => only(old, (node) => members.includes(node)));
}
