import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { KNOWN_DIFFERENCES } from '../../support/differential/sessions/known-differences.ts';

test.each(KNOWN_DIFFERENCES.map(({ manual }) => manual))('%s states the difference "%s"', (place, words) => {
  const [page = '', anchor] = place.split('#');
  const sections = readFileSync(join(import.meta.dirname, '../../../docs', page), 'utf8').split(/^#+ /m);
  const section = sections.find((text) => text.split('\n')[0]!.toLowerCase().replaceAll(' ', '-') === anchor);
  expect(section).toContain(words);
});
