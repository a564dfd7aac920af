// Reads and writes the record of a run of .ci/run, which has one line of JSON for each test file that has ended.

import { appendFileSync, existsSync, readFileSync, writeFileSync } from 'node:fs';

export type FileResult = Readonly<{
  stage: string;
  file: string;
  passed: boolean;
  /** The number of its tests that did not run, because of the tier or because the machine lacks something. */
  skipped: number;
  wallMs: number;
  /** This includes all processes that the file has started, except those in containers. */
  processorMs: number;
  /** The time in beforeAll and afterAll, which mostly start and remove servers. */
  hooksMs: number;
  /** Each failed test or hook, with the first line of its error. */
  failures?: readonly string[];
}>;

/** Each line begins with the newline, so that a line that a crash has cut short does not spoil the next one. */
const lineOf = (result: FileResult): string => `\n${JSON.stringify(result)}`;

export function addResult(record: string, result: FileResult): void {
  appendFileSync(record, lineOf(result));
}

export function writeResults(record: string, results: readonly FileResult[]): void {
  writeFileSync(record, results.map(lineOf).join(''));
}

/** A line that is empty or was cut short has no result. */
function resultIn(line: string): readonly FileResult[] {
  try {
    return [JSON.parse(line)];
  } catch {
    return [];
  }
}

/** Returns the last result of each file in each stage. */
export function readResults(record: string): readonly FileResult[] {
  const lines = existsSync(record) ? readFileSync(record, 'utf8').split('\n') : [];
  const results = lines.flatMap(resultIn);
  return [...new Map(results.map((result) => [`${result.stage} ${result.file}`, result])).values()];
}

export function passedFiles(record: string, stage: string): Set<string> {
  const passed = readResults(record).filter((result) => result.stage === stage && result.passed);
  return new Set(passed.map(({ file }) => file));
}
