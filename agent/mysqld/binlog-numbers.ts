// Keeps the numbers of the binlog files from gaining a digit while mysqld runs.

import { basename } from 'node:path';

/**
 * mysqld numbers its binlog files with at least six digits. Semi-sync compares their names as text
 * (ActiveTranx::compare in semisync_source.cc): once names grow longer, "binlog.999999" lies behind "binlog.1000000",
 * and after one ack in the former no commit waits for its ack any more, until mysqld is started again. So names may
 * grow longer only between two runs of mysqld.
 */
const DIGITS_MIN = 6;
/** A running mysqld is restarted when only this many file names are left, which is 100 GiB at 128 MiB each. */
const LEFT_MIN = 1_000;

const digitsOf = (file: string): string => /\.(\d+)$/.exec(basename(file))?.[1] ?? '';

/** True if the binlog names of the mysqld that writes `file` will soon get another digit. */
export function namesRunOut(file: string): boolean {
  const digits = digitsOf(file);
  return digits.length >= DIGITS_MIN && 10 ** digits.length - Number(digits) <= LEFT_MIN;
}

/**
 * Returns the name of an empty file to put beside `file`, the newest binlog, so that mysqld starts with longer names at
 * once. mysqld continues after the highest number in the folder (measured on 9.7.4). Returns null if there is room for
 * years.
 */
export function placeholderFor(file: string): string | null {
  const digits = digitsOf(file);
  if (digits.length < DIGITS_MIN || Number(digits) < 0.9 * 10 ** digits.length) return null;
  return `${basename(file).slice(0, -digits.length)}${10 ** digits.length}`;
}

/** True if the number of a file in the index is not higher than that of the file before it. */
export function numbersGoBack(lines: readonly string[]): boolean {
  const numbers = lines.map((line) => Number(digitsOf(line)));
  return numbers.some((number, i) => number <= (numbers[i - 1] ?? -1));
}

/**
 * Compares the newest relay log of two checks, which is null if it was missing. If the index was deleted too, a rotation
 * begins a new one, which does not show that the numbers went back.
 */
export const showsDeletion = (before: string | null, newest: string | null): boolean =>
  newest === null || (before !== null && before !== newest && numbersGoBack([before, newest]));
