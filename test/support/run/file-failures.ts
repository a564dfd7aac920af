// Prints the failures in a record: node test/support/run/file-failures.ts RECORD

import { readResults } from './record.ts';

for (const { file, stage, passed, failures = [] } of readResults(process.argv[2] ?? '')) {
  if (!passed) console.log([`\n${file} has failed in the stage ${stage}.`, ...failures].join('\n  '));
}
