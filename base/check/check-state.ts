/**
 * What the background check (observe/check/) has found, and how far it has come. The master's monitor writes it into the
 * replicated log as JSON. It names tables and accounts, and never holds a readable value of a row.
 *
 * A *position* is a number of transactions. Every mysqld commits in the order of the log, so it names one state of the data.
 */
import type { Fault } from './fault.ts';

/** A table, or a kind of stored object. For the latter `schema` is '' and `name` is the kind, such as `triggers`. */
export type Subject = Readonly<{ schema: string; name: string }>;

export const subjectText = ({ schema, name }: Subject): string => (schema === '' ? name : `${schema}.${name}`);
/** Identifies a subject, and gives the order of a pass. No name in MySQL holds a NUL. */
export const subjectKey = ({ schema, name }: Subject): string => `${schema}\0${name}`;

/** `fulltext` also covers the lookups in an index on an expression. */
export const ASPECTS = ['definition', 'rows', 'fulltext'] as const;
export type Aspect = (typeof ASPECTS)[number];

/** The nodes of one group have the same data. A node that was never compared is in no group. */
export type Groups = readonly (readonly number[])[];

/** A confirmed difference. `at` is in wall-clock milliseconds, like all times here. */
export type Finding = Subject &
  Readonly<{
    aspect: Aspect;
    groups: Groups;
    /** The master when the subject was last compared. */
    master: number;
    /** The node whose data counted as right when this was found (trust.ts). Older builds omit it. */
    reference?: number | undefined;
    /** The nodes that could not read the table. Nothing is known of their rows, whichever group they are in. */
    unreadable?: readonly number[] | undefined;
    /** Those of them whose data is damaged, so that a clone would mend it. */
    damaged?: readonly number[] | undefined;
    /** The FULLTEXT indexes have other stopwords, which no chance can cause. */
    isExact?: boolean | undefined;
    /** The masters that may have written the subject since the nodes were last equal in it. 0 is one whose data is gone. */
    writers?: readonly number[] | undefined;
    /** The position up to which the log was searched for them, and the epoch whose master has searched it to its end. */
    tracedUpTo?: number | undefined;
    tracedIn?: number | undefined;
    what: string;
    at: number;
  }>;

/** A subject that a pass could not compare. `lasting` means that the next pass will fail too, unless somebody acts. */
export type Skipped = Readonly<{ table: string; why: string; lasting: boolean }>;

export type Tally = Readonly<{
  beganAt: number;
  tables: number;
  rows: number;
  /** The nodes that missed some or all of the comparisons. */
  leftOut: readonly number[];
  /** The first few subjects that were skipped, and the number of all of them. */
  skipped: readonly Skipped[];
  skippedCount: number;
}>;

export type RunningPass = Tally &
  Readonly<{
    /** The key of the last subject that is done, or ''. */
    done: string;
    /** The position within the next table. It is a primary key, so it is encrypted with the cluster's secret. */
    position: string;
    /** The rows of that table before `position`, which `rows` does not count yet. Older builds omit it. */
    rowsInTable?: number | undefined;
    /** The number of tables that the pass has to compare. */
    total: number;
    /** The members that have had their present data since the pass began. Older builds omit it. */
    nodes?: readonly number[] | undefined;
    /** Where the log stood when the pass began. */
    start?: Moment | undefined;
  }>;

export type Moment = Readonly<{ position: number; epoch: number }>;

/** These nodes were equal at that moment or later. */
export type Equality = Moment & Readonly<{ nodes: readonly number[] }>;

export type NodeProof = Readonly<{
  /** What the statements up to this position have changed was compared on this node and on the master. */
  upTo: number;
  /** The last start of its mysqld that `upTo` takes into account (Attached in proof.ts), or 0. */
  attachId: number;
  /** What it wrote as master up to this position has been replaced by a clone since, or may have been lost. */
  clonedAt: number;
  /** The position of the first start with its present data, or the log's end if it was empty. A start before that has other data. */
  beganAt?: number | undefined;
}>;

/** All rows have to be compared if the table has at most `rewrittenBytes` (mysql/binlog/defined-tables.ts). */
export type Unproved = Subject & Readonly<{ rewrittenBytes: number }>;

export type ProofState = Readonly<{
  nodes: Readonly<Record<string, NodeProof>>;
  /** A few of the subjects that some node has yet to be compared in, and the number of all of them. */
  subjects: readonly Unproved[];
  count: number;
  /** The former masters that have yet to be compared in what they have defined themselves. */
  authors: readonly number[];
  /** The former masters that differ, and have yet to be compared in the tables that a write can make differ. */
  unreviewed?: readonly number[] | undefined;
}>;

/** These nodes differed in the subject, and were re-cloned. `equal` holds once that difference has ended. */
export type Repaired = Subject & Readonly<{ nodes: readonly number[]; at: number; equal?: Equality | undefined }>;

export type EndedPass = Tally & Readonly<{ endedAt: number; differences: number }>;

export type CheckState = Readonly<{
  /** The epoch of the master that wrote this. */
  epoch: number;
  /** Why nothing is compared at all, such as the setting that turns the check off; '' if it runs. */
  off: string;
  /** Why the check has made no progress for a long time, or ''. */
  stalled: string;
  pass: RunningPass | null;
  last: EndedPass | null;
  findings: readonly Finding[];
  /** The nodes that have been master since they were last cloned, or all if some master never ran the check. */
  masters: readonly number[];
  /** The nodes that a pass has found equal to the master, without skipping anything. */
  wereEqual: readonly number[];
  /** The id of each node's last clone that `findings` takes into account. */
  clones: Readonly<Record<string, number>>;
  /** These five are absent until there is something to say. */
  proof?: ProofState | undefined;
  /** What the last pass that skipped nothing has shown. */
  equal?: Equality | undefined;
  repaired?: readonly Repaired[] | undefined;
  /** Where the log stood when each node was found to have left. A new node may have its number. */
  leftAt?: Readonly<Record<string, number>> | undefined;
  /** The oldest comes first. */
  faults?: readonly Fault[] | undefined;
}>;

export const NO_CHECK_STATE: CheckState = {
  epoch: 0,
  off: '',
  stalled: '',
  pass: null,
  last: null,
  findings: [],
  masters: [],
  wereEqual: [],
  clones: {},
};

/** Reads a text that the log has accepted (binlogsvr/core/state/check-rule.ts). */
export const checkStateOf = (json: string): CheckState =>
  json === '' ? NO_CHECK_STATE : (JSON.parse(json) as CheckState);

export const groupOf = (groups: Groups, node: number): readonly number[] | undefined =>
  groups.find((group) => group.includes(node));

/** A FULLTEXT search is not exact, so a difference in its result is only a warning. */
export const isAlarm = ({ aspect, isExact }: Pick<Finding, 'aspect' | 'isExact'>): boolean =>
  aspect !== 'fulltext' || isExact === true;

/** Leaves out the findings that say only that a node cannot read a table. */
export const differencesIn = (findings: readonly Finding[]): readonly Finding[] =>
  findings.filter(({ unreadable }) => unreadable === undefined);

type Sides = Pick<Finding, 'aspect' | 'isExact' | 'groups' | 'unreadable'>;

/** The groups whose data a finding shows to differ. A warning never counts against a node. */
export function sidesOf(finding: Sides): Groups {
  const { groups, unreadable = [] } = finding;
  if (!isAlarm(finding)) return [];
  return groups.map((group) => group.filter((node) => !unreadable.includes(node))).filter(({ length }) => length > 0);
}

/** The findings that show other data on some nodes. */
export const disputesIn = <T extends Sides>(findings: readonly T[]): readonly T[] =>
  findings.filter((finding) => sidesOf(finding).length > 1);

/** The nodes that are known to differ from `node`. Where it was not compared, the trusted node of that time stands in. */
export function differingFrom(
  findings: readonly (Sides & Pick<Finding, 'master' | 'reference'>)[],
  node: number,
): readonly number[] {
  const differing = findings.flatMap((finding) => {
    const { master, reference = master } = finding;
    const sides = sidesOf(finding);
    const own = groupOf(sides, node) ?? groupOf(sides, reference) ?? groupOf(sides, master);
    return own === undefined ? [] : sides.filter((side) => side !== own).flat();
  });
  return [...new Set(differing)].sort((a, b) => a - b);
}
