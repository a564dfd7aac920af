import { expect, it } from 'vitest';
import { wordsOf } from '../../../../compare/fulltext.ts';

it('the FULLTEXT check picks few words that cover all sampled rows, and none that a search would read as an operator', () => {
  const { common, covering } = wordsOf(['The Green apple', "green pear') -- +über*", 'plums 日本語', 'of a', '']);
  expect(covering).toEqual(['green', 'plums']);
  expect(common).toEqual(['green', 'apple', 'pear', 'über', 'plums', '日本語']);
});
