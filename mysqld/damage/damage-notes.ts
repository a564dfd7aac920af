/** Finds the evidence of damaged data in mysqld's error log. All functions are pure. */
import { subjectKey } from '../../base/check/check-state.ts';
import { type Damage, markOf } from '../../base/check/damage.ts';

/**
 *   page    InnoDB has read a page that is corrupt or lies beyond the end of its file
 *   file    InnoDB did not find a valid file at its start, which an interrupted DDL statement can also cause
 *   crash   mysqld has crashed in a statement of the check; a page of zeros, for example, leaves no other trace
 */
export const NOTE_KINDS = ['page', 'file', 'crash'] as const;

/** The log gives either the tablespace's id or the table. Until the other is looked up, it is null or ''. */
export type DamageNote = Damage & Readonly<{ kind: (typeof NOTE_KINDS)[number]; space: number | null }>;

/** The notes of one data directory. They are durable, and end when that directory is replaced. */
export interface DamageNotes {
  /** Adds what mysqld has logged since the last call, applies `change`, and stores and returns the result. */
  update(change?: (notes: readonly DamageNote[]) => Promise<readonly DamageNote[]>): Promise<readonly DamageNote[]>;
}

/** A lost folder may mean thousands of files. Crashes are not limited, because each note prevents another crash. */
const NOTES_MAX = 20;
const INNODB_LINE = /^\S+ \d+ \[(?:ERROR|Warning)\] \[MY-\d+\] \[InnoDB\] (.*)$/;
const CRASHED_STATEMENT = /^Query \([0-9a-fx]+\): (.*)$/;

const MESSAGES: readonly (readonly [kind: DamageNote['kind'], why: string, pattern: RegExp])[] = [
  ['page', 'is corrupt', /^Database page corruption .*?space=(?<space>\d+), page number=(?<page>\d+)/],
  ['page', 'is unreadable', /^\[FATAL\] Unable to read page .*?space=(?<space>\d+), page number=(?<page>\d+)/],
  ['page', 'is beyond the end of its file', /^Trying to access page number (?<page>\d+) in space (?<space>\d+),/],
  ['file', 'its tablespace is missing', /^Tablespace (?<space>\d+), name .* is missing!/],
  ['file', 'the header of its file is corrupt', / in datafile: .*, Space ID:(?<space>\d+), Flags/],
];

function noteIn(line: string): DamageNote | null {
  const table = markOf(CRASHED_STATEMENT.exec(line)?.[1] ?? '');
  if (table !== null) return { ...table, kind: 'crash', space: null, why: 'mysqld crashed while reading it' };
  const [, message = ''] = INNODB_LINE.exec(line) ?? [];
  for (const [kind, what, pattern] of MESSAGES) {
    const { space, page } = pattern.exec(message)?.groups ?? {};
    const why = page === undefined ? what : `page ${page} ${what}`;
    if (space !== undefined) return { schema: '', name: '', kind, space: Number(space), why };
  }
  return null;
}

/** Adds the evidence in these lines of the error log, once for each tablespace or table. */
export function withLogged(known: readonly DamageNote[], log: string): readonly DamageNote[] {
  const notes = [...known];
  for (const found of log.split('\n').flatMap((line) => noteIn(line) ?? [])) {
    const ofKind = notes.filter(({ kind }) => kind === found.kind);
    const isNew =
      found.kind === 'crash'
        ? !ofKind.some((each) => subjectKey(each) === subjectKey(found))
        : !ofKind.some(({ space }) => space === found.space) && ofKind.length < NOTES_MAX;
    if (isNew) notes.push(found);
  }
  return notes;
}

/** What the node reports, with the first reason for each table. A missing file counts only once mysqld has confirmed it. */
export function damageIn(notes: readonly DamageNote[]): readonly Damage[] {
  const damage = notes
    .filter(({ kind, name }) => kind !== 'file' || name !== '')
    .map(({ schema, name, space, why }) => ({ schema, name: name || `tablespace ${space}`, why }));
  return [...Map.groupBy(damage, subjectKey).values()].flatMap((same) => same.slice(0, 1));
}
