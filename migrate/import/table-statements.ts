/** Makes the CREATE TABLE and INSERT statements of a dump fit the cluster. */

import { type Edit, utf8Of } from '../../mysql/sql/token-edits.ts';
import type { TextMode, Token } from '../../mysql/sql/tokenizer.ts';
import { type Column, fitColumns, withoutGeneratedValues } from '../shared/columns.ts';
import type { Report } from '../shared/report.ts';
import { fitTableOptions } from '../shared/table-options.ts';
import { canHold, charsetsIn } from './collations.ts';

/** mysqldump writes no rows for these engines, so an InnoDB table would be empty without anybody noticing. */
const ROWS_ARE_ELSEWHERE = /^(mrg_myisam|merge|federated)$/i;
const QUESTION_MARK = 0x3f;

/** Reports something that may have changed the dump's meaning, and which the operator can accept with --force. */
export type Doubt = (what: string, remedy: string) => void;

export class TableStatements {
  readonly #tables = new Map<string, Readonly<{ columns: readonly Column[]; charsets: Set<string> }>>();
  /** The tables that have text columns and no table options. phpMyAdmin loses those for some tables of MariaDB. */
  readonly withoutCharset = new Set<string>();
  readonly #report: Report;
  readonly #doubt: Doubt;

  constructor(report: Report, doubt: Doubt) {
    this.#report = report;
    this.#doubt = doubt;
  }

  /** Returns null if the table is left out. */
  create(name: string, sql: Buffer, tokens: readonly Token[], mode: TextMode): readonly Edit[] | null {
    const { otherEngine, namesDirectory, edits } = fitTableOptions(sql, tokens, mode);
    if (otherEngine !== null && ROWS_ARE_ELSEWHERE.test(otherEngine)) {
      this.#report.warn(`${name} was left out, because a ${otherEngine} table has no rows of its own. Use a view.`);
      return null;
    }
    if (otherEngine !== null) this.#report.note('converted', `${name} (${otherEngine})`);
    if (namesDirectory) this.#report.note('directoryRemoved', name);
    const fitted = fitColumns(sql, tokens, mode);
    for (const column of fitted.uuids) this.#report.note('uuidColumns', `${name}.${utf8Of(column)}`);
    this.#tables.set(name, { columns: fitted.columns, charsets: new Set(charsetsIn(tokens)) });
    const hasText = tokens.some(({ key }) => /^(\w*CHAR|\w*TEXT|ENUM)$/.test(key));
    if (hasText && !tokens.some(({ key }) => key === 'ENGINE')) this.withoutCharset.add(name);
    this.#report.tables += 1;
    return [...fitted.edits, ...edits];
  }

  /** `isConverted` says that a tool has converted the rows to the session's character set. */
  insert(name: string, sql: Buffer, mode: TextMode, isConverted: boolean): readonly Edit[] {
    const table = this.#tables.get(name);
    if (table === undefined) return [];
    const wider = table.charsets.values().find((charset) => !canHold(mode.charset, charset));
    if (isConverted && wider !== undefined && sql.includes(QUESTION_MARK)) {
      table.charsets.clear();
      this.#doubt(
        `${name} has text in ${wider}, but was dumped in ${mode.charset}, so a ? in its rows may stand for a lost character such as an emoji.`,
        'Dump again with --default-character-set=utf8mb4.',
      );
    }
    return withoutGeneratedValues(sql, table.columns, mode);
  }
}
