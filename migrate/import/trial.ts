/** Tries the statements of a dump on a scratch server, without the rows, to find what MySQL would refuse or change. */
import { PhxError } from '../../base/errors.ts';
import { type TextMode, tokensOf } from '../../mysql/sql/tokenizer.ts';
import { type ByteSession, type Refusal, refusalIn } from '../shared/byte-session.ts';
import type { Report } from '../shared/report.ts';
import type { Faults } from './faults.ts';

/** What these statements do depends on rows, which the scratch server does not get. */
const NEEDS_ROWS = /^(ANALYZE|CALL|DELETE|DO|LOCK|SELECT|UNLOCK|UPDATE)$/;
const FIRST_ROW_BYTES_MAX = 4096;
/** A statement gets one of these errors when something that it needs could not be created. */
const MISSING_OBJECT: ReadonlySet<number> = new Set([1049, 1146, 1305, 1356, 1396, 1410, 1824, 3523]);

const REPLACE = 'Add --replace to let the dump replace what it holds.';
const REMEDIES: Readonly<Record<number, string>> = {
  1064: 'MySQL lacks this syntax or type, or the word is reserved now. Change the object on the old server, and dump again.',
  1075: 'Only MyISAM allows AUTO_INCREMENT on the second column of a key. Change the table on the old server.',
  1273: "Choose one of MySQL's collations with --collation OLD=NEW. utf8mb4_unicode_520_ci is the closest to MariaDB's utf8mb4_uca1400_ai_ci.",
  1298: 'Load the time zones into the cluster first, with mysql_tzinfo_to_sql.',
  1304: REPLACE,
  1359: REPLACE,
  1524: 'Give the account the plugin caching_sha2_password on the old server, or dump schema mysql in place of account statements.',
  1537: REPLACE,
  6125: 'Give the parent table a unique key on those columns, or run `phxsql config set restrict_fk_on_non_standard_key=OFF`.',
};
const OTHER_REMEDY = 'Change it on the old server and dump again, or edit the dump.';

/** `subject` is the object that the statement is about, as `schema.name`, or ''. */
export type Step = Readonly<{ sql: string; line: number; subject: string }>;

export class Trial {
  readonly steps: Step[] = [];
  readonly #filled = new Set<string>();

  /** Of a table's rows it keeps the first, with which EXPLAIN checks the columns. */
  add(sql: Buffer, mode: TextMode, line: number, subject: string): void {
    const verb = tokensOf(sql, mode).next().value?.key ?? '';
    if (NEEDS_ROWS.test(verb)) return;
    if (verb !== 'INSERT' && verb !== 'REPLACE') {
      this.steps.push({ sql: sql.toString('latin1'), line, subject });
    } else if (!this.#filled.has(subject)) {
      this.#filled.add(subject);
      const end = firstRowEnd(sql.subarray(0, FIRST_ROW_BYTES_MAX), mode);
      if (end > 0) this.steps.push({ sql: `EXPLAIN ${sql.toString('latin1', 0, end)}`, line, subject });
    }
  }

  /** MySQL's warnings go into `report`. */
  async run(session: ByteSession, faults: Faults, report: Report): Promise<void> {
    const failed = new Set<string>();
    const seen = new Set<string>();
    for (const { sql, line, subject } of this.steps) {
      const result = await session.run(sql).catch(refusalIn);
      if (!(result instanceof Error)) {
        report.mysqlWarned(result, line, subject);
        continue;
      }
      const key = `${subject} ${result.message}`;
      if (!seen.has(key) && !followsFrom(result, failed)) {
        const what = `Line ${line}${subject === '' ? '' : ` (${subject})`} would fail. ${result.message}`;
        faults.add(new PhxError('CONFIG_INVALID', what, { hint: REMEDIES[result.errno] ?? OTHER_REMEDY }));
      }
      seen.add(key);
      failed.add(subject.slice(subject.indexOf('.') + 1));
    }
  }
}

const followsFrom = ({ errno, message }: Refusal, failed: ReadonlySet<string>): boolean =>
  MISSING_OBJECT.has(errno) && failed.values().some((name) => name !== '' && message.includes(name));

/** Returns the offset after the first row of an INSERT, or -1. */
function firstRowEnd(sql: Buffer, mode: TextMode): number {
  let depth: number | null = null;
  for (const { key, to } of tokensOf(sql, mode)) {
    if (depth === null) depth = key === 'VALUES' ? 0 : null;
    else if (key === '(') depth += 1;
    else if (key === ')' && --depth === 0) return to;
  }
  return -1;
}
