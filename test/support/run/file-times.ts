// Prints the times of the test files in a record: node test/support/run/file-times.ts RECORD

import { type FileResult, readResults } from './record.ts';

/** Shorter files share one line. */
const SHOWN_MS_MIN = 5000;

function line(results: readonly FileResult[], label: string): string {
  const seconds = (['wallMs', 'processorMs', 'hooksMs'] as const).map((key) =>
    (results.reduce((sum, result) => sum + result[key], 0) / 1000).toFixed(0),
  );
  const skipped = results.reduce((sum, result) => sum + result.skipped, 0);
  return row([...seconds, String(skipped || '')], label);
}

const row = (cells: readonly string[], label: string): string =>
  `${cells.map((cell) => cell.padStart(10)).join('')}  ${label}`;

const results = readResults(process.argv[2] ?? '').toSorted((a, b) => b.wallMs - a.wallMs);
const isShown = ({ wallMs, passed }: FileResult): boolean => wallMs >= SHOWN_MS_MIN || !passed;
const short = results.filter((result) => !isShown(result));

if (results.length > 0) console.log(`\n${row(['wall', 'processor', 'hooks', 'skipped'], 'file (stage)')}`);
for (const result of results.filter(isShown)) {
  console.log(line([result], `${result.file} (${result.stage})${result.passed ? '' : '  FAILED'}`));
}
if (short.length > 0) console.log(line(short, `${short.length} shorter files`));
