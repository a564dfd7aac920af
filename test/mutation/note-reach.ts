// Writes beside a test file which places of the instrumented code it has reached, and how often.

import { writeFileSync } from 'node:fs';
import { afterAll } from 'vitest';

declare const __stryker__: Readonly<{ mutantCoverage?: Readonly<{ static: object }> }> | undefined;

// biome-ignore lint/correctness/noEmptyPattern: Vitest reads the fixtures that a hook wants from this pattern.
afterAll(({}, { file }) => {
  const counts = typeof __stryker__ === 'undefined' ? {} : (__stryker__.mutantCoverage?.static ?? {});
  writeFileSync(`${file.filepath}.reach`, JSON.stringify(counts));
});
