/**
 * What the background check (node/check/) has found, and how far it has come. The master's monitor writes it into the
 * replicated log as JSON. It names tables and accounts, and never holds a readable value of a row.
 */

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
  }>;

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
  /** The nodes that have been master since they were last cloned. */
  masters: readonly number[];
  /** The nodes that a pass has found equal to the master, without skipping anything. */
  wereEqual: readonly number[];
  /** The id of each node's last clone that `findings` takes into account. */
  clones: Readonly<Record<string, number>>;
  /** The tables of all DDL up to this instance of the log have been compared. Older builds omit it. */
  ddlUpTo?: number | undefined;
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

/** Reads a text that the log has accepted (binlogsvr/state/check-rule.ts). */
export const checkStateOf = (json: string): CheckState =>
  json === '' ? NO_CHECK_STATE : (JSON.parse(json) as CheckState);

export const groupOf = (groups: Groups, node: number): readonly number[] | undefined =>
  groups.find((group) => group.includes(node));

/** A FULLTEXT search is not exact, so a difference in its result is only a warning. */
export const isAlarm = ({ aspect }: Pick<Finding, 'aspect'>): boolean => aspect !== 'fulltext';

/** Leaves out the findings that say only that a node cannot read a table. */
export const differencesIn = (findings: readonly Finding[]): readonly Finding[] =>
  findings.filter(({ unreadable }) => unreadable === undefined);

type Sides = Pick<Finding, 'aspect' | 'groups' | 'unreadable'>;

/** The groups whose data a finding shows to differ. A FULLTEXT search is not exact, so it never counts against a node. */
export function sidesOf({ aspect, groups, unreadable = [] }: Sides): Groups {
  if (aspect === 'fulltext') return [];
  return groups.map((group) => group.filter((node) => !unreadable.includes(node))).filter(({ length }) => length > 0);
}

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
