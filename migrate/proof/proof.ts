/** The result of comparing a copy with its origin, and how commands word it. */
import { PhxError } from '../../base/errors.ts';
import { oneLine } from '../../base/text/one-line.ts';
import { countOf } from '../../base/text/wording.ts';
import type { Finding } from './first-difference.ts';

/** The fields are part of the JSON output. Tables have the names that the origin gives them. */
export type Proof = Readonly<{
  tables: number;
  rows: number;
  /** Of the rows of a table that differ, only the first is listed. */
  differences: readonly (Finding & Readonly<{ table: string }>)[];
  /** The tables that could not be compared to their end, with the reason. */
  skipped: Readonly<Record<string, string>>;
  warnings: readonly string[];
}>;

/** Messages give an origin one of these names. */
export const [THE_SOURCE, THE_BACKUP] = ['the source', 'the backup'];

export const NOTHING_COMPARED: Proof = { tables: 0, rows: 0, differences: [], skipped: {}, warnings: [] };

export const sumOf = (proofs: readonly Proof[]): Proof => ({
  tables: proofs.reduce((sum, { tables }) => sum + tables, 0),
  rows: proofs.reduce((sum, { rows }) => sum + rows, 0),
  differences: proofs.flatMap(({ differences }) => differences),
  skipped: Object.fromEntries(proofs.flatMap(({ skipped }) => Object.entries(skipped))),
  warnings: proofs.flatMap(({ warnings }) => warnings),
});

/** Names and keys may contain control characters. */
const faultsOf = ({ differences, skipped }: Proof): readonly string[] =>
  [
    ...differences.map(({ table, what }) => `The copy of ${table} differs: ${what}.`),
    ...Object.entries(skipped).map(([table, why]) => `${table} could not be compared: ${why}.`),
  ].map(oneLine);

export const hasPassed = (proof: Proof): boolean => faultsOf(proof).length === 0;

export function proofLines(proof: Proof, origin: string): readonly string[] {
  const compared = `Compared ${countOf(proof.tables, 'table')} and ${countOf(proof.rows, 'row')} with ${origin}`;
  return [
    hasPassed(proof) ? `${compared}, and found no difference.` : `${compared}.`,
    ...faultsOf(proof),
    ...(proof.differences.length === 0 ? [] : ['Only the first row that differs in a table is named.']),
    ...proof.warnings.map((warning) => oneLine(`warning: ${warning}`)),
  ];
}

/** `hint` says how to go on with the copy. */
export function failedProof(proof: Proof, origin: string, hint: string): PhxError {
  const lines = ['The copy has not passed its comparison.', ...proofLines(proof, origin)];
  if (proof.differences.some(({ columns }) => columns.length > 0)) {
    lines.push(
      'The copy computes a generated column anew, so that can differ if its row was written in another time zone or sql_mode.',
    );
  }
  return new PhxError('DIVERGED', lines.join('\n  '), { hint });
}
