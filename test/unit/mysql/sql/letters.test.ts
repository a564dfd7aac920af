// Tests the search for letters against a regular expression.

import { expect, test } from 'vitest';
import { Prng } from '../../../../base/prng.ts';
import { searchFor } from '../../../../mysql/sql/letters.ts';

test('finds letters of either case wherever a regular expression does', () => {
  const prng = new Prng(1);
  const holds = searchFor('SELES');
  const pieces = ['s', 'S', 'e', 'L', 'sel', 'ES', 'les', ' ', '\xd3', '\xf3', '3', '\x13'];
  const texts = Array.from({ length: 3000 }, () =>
    Array.from({ length: prng.below(12) }, () => prng.pick(pieces)).join(''),
  );
  const found = texts.filter((text) => holds(Buffer.from(text, 'latin1')));
  expect(found).toEqual(texts.filter((text) => /seles/i.test(text)));
  expect(found.length).toBeGreaterThan(10);
});
