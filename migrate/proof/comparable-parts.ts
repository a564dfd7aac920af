/** Removes from a table's definition what a correct copy changes, and what MySQL only words differently. */
import type { Subject } from '../../base/check/check-state.ts';
import { type Definition, normalised } from '../../compare/definition.ts';
import { fullName } from '../../compare/table.ts';
import { quotedName } from '../../mysql/sql/quoted-name.ts';

/** What a copy under another name has changed on purpose. */
export type Renaming = Readonly<{
  from: Subject;
  to: Subject;
  /** The foreign keys that the copy lacks. */
  leftOut: readonly string[];
  /** The constraints that have other names in the copy. */
  renamed: readonly Readonly<{ from: string; to: string }>[];
}>;

export type Context = Readonly<{ isCopy: boolean; own: Renaming | undefined; all: readonly Renaming[] }>;

/** `createTable` is what SHOW CREATE TABLE says in UTC. */
export function comparableParts(parts: Definition, createTable: string, context: Context): Definition {
  const { isCopy, own, all } = context;
  const comparable: [string, string][] = [];
  for (const [part, facts] of parts) {
    const [, kind = '', name = ''] = /^(.*?)(?: (`.*))?$/s.exec(part) ?? [];
    if (kind === 'foreign key' && !isCopy && own?.leftOut.map(quotedName).includes(name)) continue;
    const label = labelOf(kind, name, context);
    if (kind === 'foreign key') comparable.push([label, foreignKeyText(facts, isCopy ? all : [])]);
    // A cluster makes an InnoDB table of a MyISAM table, and both keep their rows.
    else if (kind === 'options') comparable.push([label, facts.replace('"MyISAM"', '"InnoDB"')]);
    else comparable.push([label, kind === 'column' ? columnText(name, facts, createTable) : facts]);
  }
  return new Map(comparable.sort(([a], [b]) => (a < b ? -1 : 1)));
}

/**
 * Returns the columns, indexes and checks as SHOW CREATE TABLE words them. information_schema has an expression as it
 * was first written, and a copy is made from this wording, in which MySQL may have converted or computed a constant.
 */
export function shownParts(createTable: string, context: Context): Definition {
  const lines = createTable.matchAll(/^ {2}(CONSTRAINT |(?:UNIQUE )?KEY |)(`(?:[^`]|``)+`) (?!FOREIGN)(.*?),?$/gm);
  return new Map(
    lines.map(([, head = '', name = '', text = '']) => [
      labelOf(head === '' ? 'column' : head === 'CONSTRAINT ' ? 'check' : 'index', name, context),
      head + normalised(text.replace(/ CHARACTER SET \w+(?= COLLATE)/, '')),
    ]),
  );
}

/** Names a part as the origin does. `name` is quoted. */
function labelOf(kind: string, name: string, { isCopy, own }: Context): string {
  const isConstraint = kind === 'foreign key' || kind === 'check';
  const renamed = isCopy && isConstraint ? own?.renamed.find(({ to }) => quotedName(to) === name) : undefined;
  return `${kind} ${renamed === undefined ? name : quotedName(renamed.from)}`.trimEnd();
}

function columnText(name: string, facts: string, createTable: string): string {
  const [type, collation, nullable, fallback, ...rest] = JSON.parse(facts) as [string, ...unknown[]];
  // A table from before MySQL 8.0.19 keeps a display width that CREATE TABLE no longer stores.
  const plainType = type.replace(/^(\w*int|year)\(\d+\)(?!.*zerofill)/, '$1');
  // information_schema has the default of a TIMESTAMP in the time zone of the session that last altered the table.
  const line = createTable.split('\n').find((each) => each.startsWith(`  ${name} timestamp`));
  const inUtc = / DEFAULT '(\d{4}-[^']*)'/.exec(line ?? '')?.[1];
  return JSON.stringify([plainType, collation, nullable, inUtc ?? fallback, ...rest]);
}

/** The facts are the rules, and then each column with the schema, the table and the column that it refers to. */
function foreignKeyText(facts: string, renamings: readonly Renaming[]): string {
  const [rules = [], ...columns] = JSON.parse(`[${facts.replaceAll('"]["', '"],["')}]`) as string[][];
  const references = columns.map(([column, schema = '', name = '', parentColumn]) => {
    // With lower_case_table_names, MySQL has not kept the name as the user wrote it.
    const renaming = renamings.find(
      ({ to }) => fullName(to).toLowerCase() === fullName({ schema, name }).toLowerCase(),
    );
    return [column?.toLowerCase(), fullName(renaming?.from ?? { schema, name }), parentColumn?.toLowerCase()];
  });
  // The two rules mean the same to InnoDB.
  return JSON.stringify([rules.map((rule) => rule.replace('NO ACTION', 'RESTRICT')), references]);
}
