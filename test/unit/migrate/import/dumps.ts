/** Reads a dump that is in memory, as `phxsql import` does. */
import { Readable } from 'node:stream';
import type { Existing } from '../../../../migrate/accounts/existing.ts';
import { Planner } from '../../../../migrate/import/planner.ts';
import { statementsOf } from '../../../../migrate/import/statements.ts';
import { Report } from '../../../../migrate/shared/report.ts';

const NOTHING: Existing = { hasAccount: () => false, hasSchema: () => false, hasTable: () => false };

type Options = Readonly<{ chunkSizes?: readonly number[]; existing?: Existing; replace?: boolean; bytesMax?: number }>;

/** Each character of `text` and of the statements is one byte. */
function* chunksOf(text: string, sizes: readonly number[]): Generator<Buffer> {
  const bytes = Buffer.from(text, 'latin1');
  for (let at = 0, i = 0; at < bytes.length; i += 1) {
    const size = sizes[i % sizes.length] ?? bytes.length;
    yield bytes.subarray(at, at + size);
    at += size;
  }
}

export async function planned(
  text: string,
  { chunkSizes = [], existing = NOTHING, replace = false, bytesMax = 1 << 20 }: Options = {},
): Promise<Readonly<{ statements: string[]; lines: number[]; report: Report; planner: Planner }>> {
  const report = new Report();
  const planner = new Planner({
    database: 'shop',
    existing,
    replace,
    report,
    collations: {},
    doubt: (what) => report.warn(what),
  });
  const result = { statements: [] as string[], lines: [] as number[], report, planner };
  const chunks = Readable.from(chunksOf(text, chunkSizes));
  const onComment = (comment: string): void => planner.origin.read(comment);
  for await (const statement of statementsOf(chunks, {
    mode: () => planner.mode,
    statementBytesMax: bytesMax,
    onComment,
  })) {
    const sql = planner.plan(statement);
    if (sql === null) continue;
    result.statements.push(sql.toString('latin1'));
    result.lines.push(statement.line);
  }
  planner.end();
  return result;
}
