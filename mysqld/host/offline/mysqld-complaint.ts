// Finds in mysqld's output the reason why it failed.

import { open } from 'node:fs/promises';
import { join } from 'node:path';
import { compareSeries, seriesOf } from '../../../mysql/series.ts';
import { pageSizeOf, versionOfFile } from '../files/file-header.ts';

const TAIL_BYTES = 64 * 1024;
/** `2026-01-01T00:00:00.000000Z 0 [ERROR] [MY-010262] [Server] Can't start server: …` */
const ERROR_LINE = /^\S+ \d+ \[ERROR\] \[MY-\d+\] \[\w+\] (.*)$/;
const BEGINNING = /\[MY-010116\]/;
const PAGE_SIZE_MISMATCH = /^Data file ('.*') uses page size \d+, but the innodb_page_size start-up parameter is (\d+)/;
const TEXT_MAX = 300;

/** Returns the first error of the last start in this error log, or ''. Later errors follow from the first. */
export function complaintIn(log: string): string {
  const lines = log.split('\n');
  const last = lines.slice(
    Math.max(
      0,
      lines.findLastIndex((line) => BEGINNING.test(line)),
    ),
  );
  const [first = '', second = ''] = last.flatMap((line) => ERROR_LINE.exec(line)?.[1]?.trim() ?? []);
  // An error that ends in a colon continues on the next line.
  return (first.endsWith(':') ? `${first} ${second}`.trim() : first).slice(0, TEXT_MAX);
}

/** Returns the first errors in the stderr of a mysqld that ran one command, or its last lines if there are none. */
export function complaintsIn(stderr: string): string {
  const errors = stderr.split('\n').filter((line) => line.includes('[ERROR]'));
  return (errors.length === 0 ? stderr.trim().split('\n').slice(-3) : errors.slice(0, 3)).join(' | ');
}

/** Returns '' if the log cannot be read. */
export async function mysqldComplaint(errorLog: string): Promise<string> {
  try {
    await using file = await open(errorLog, 'r');
    const { size } = await file.stat();
    const length = Math.min(size, TAIL_BYTES);
    const { buffer } = await file.read(Buffer.alloc(length), 0, length, size - length);
    return complaintIn(buffer.toString('utf8'));
  } catch {
    return '';
  }
}

/**
 * mysqld blames innodb_page_size when the header of its system tablespace is damaged. If the data dictionary has the
 * configured page size, this returns a complaint about the damage instead.
 */
export function correctPageSizeComplaint(complaint: string, datadir: string): string {
  const [, file, configured] = PAGE_SIZE_MISMATCH.exec(complaint) ?? [];
  if (file === undefined || pageSizeOf(join(datadir, 'mysql.ibd')) !== configured) return complaint;
  return `Data file ${file} is damaged: its header states another page size than that of mysql.ibd`;
}

/** Returns null unless the data is of a newer series than `version`. MySQL 8.0 does not always name that cause itself. */
export function downgradeComplaint(datadir: string, version: string): string | null {
  const last = versionOfFile(join(datadir, 'mysql.ibd'));
  if (last === null || compareSeries(seriesOf(version), seriesOf(last)) >= 0) return null;
  return `Cannot downgrade from MySQL ${last} to ${version}`;
}

/** A mysqld that gets SIGKILL has no time to complain. */
export const KILLED_HINT = 'It was probably killed for lack of memory. Give the host or the container at least 1 GiB.';
