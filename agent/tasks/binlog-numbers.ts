import { basename } from 'node:path';

/**
 * mysqld numbers its binlog files with at least six digits. Semi-sync compares their names as text (ActiveTranx::compare in
 * semisync_source.cc): once names grow longer, "binlog.999999" lies behind "binlog.1000000", and after one ack in the former no commit waits
 * for its ack any more, until mysqld is started again. So names may grow longer only between two runs of mysqld.
 */
const DIGITS_MIN = 6;
/** Files that are left when a running mysqld has to end: at 128 MiB each a hundred GiB. */
const LEFT_MIN = 1_000;

const digitsOf = (file: string): string => /\.(\d+)$/.exec(basename(file))?.[1] ?? '';

/** Pure: the names of the mysqld that writes `file` are about to grow longer while it runs. */
export function namesRunOut(file: string): boolean {
  const digits = digitsOf(file);
  return digits.length >= DIGITS_MIN && 10 ** digits.length - Number(digits) <= LEFT_MIN;
}

/**
 * Pure, before mysqld is started: with this file beside `file`, the newest, it numbers on with longer names at once (measured on 9.7.4: it
 * goes on behind the highest number in the folder). Null: there is room for years.
 */
export function placeholderFor(file: string): string | null {
  const digits = digitsOf(file);
  if (digits.length < DIGITS_MIN || Number(digits) < 0.9 * 10 ** digits.length) return null;
  return `${basename(file).slice(0, -digits.length)}${10 ** digits.length}`;
}
