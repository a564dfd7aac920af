// Tests that the lexer leaves out only rows that say nothing about their statement.

import { expect, it } from 'vitest';
import { Prng } from '../../../../../base/prng.ts';
import { DEFAULT_TEXT_MODE, lex, TOKENS_MAX, TOO_MANY_TOKENS } from '../../../../../proxy/split/sql/lexer.ts';
import { MUTATIONS, SEED } from '../../../../fuzz/run.ts';

function kept(text: string): string {
  const { tokens } = lex(Buffer.from(text), DEFAULT_TEXT_MODE, 'without plain rows');
  return tokens.map(({ from, to }) => text.slice(from, to)).join('');
}

it.each([
  ["INSERT t VALUES (1), (-2.5, 'a)', null, _binary 'b'), ()", 'INSERTtVALUES(1)'],
  ['INSERT t VALUES (1), (2, f(3)), (4), (@a), ("b"), (5) AS n', 'INSERTtVALUES(1),(2,f(3)),(@a),("b")ASn'],
  ['REPLACE t VALUES (1), (2); KILL (3), (4)', 'REPLACEtVALUES(1);KILL(3),(4)'],
  ['SELECT (1), (2)', 'SELECT(1),(2)'],
])('%s', (text, expected) => {
  expect(kept(text)).toBe(expected);
});

it('counts the tokens that it leaves out', () => {
  const sql = Buffer.from(`INSERT t VALUES (1)${',(1)'.repeat(TOKENS_MAX / 4)}`);
  expect(lex(sql, DEFAULT_TEXT_MODE, 'without plain rows').doubt).toBe(TOO_MANY_TOKENS);
});

const PIECES = [
  ...[',(', ',(', '),(', '),(', ')', ')', ',', '.', '-', ';', ' ', '1', '1e', "'a'", "'", '\\', '"', 'NULL', '_binary'],
  ...['f', '@', '$', '\x01', '\xe9', '#', '\n', '/*', '*/', '/*!', '/*phxsql:master*/'],
];

it(`finds the same doubts and all other tokens in random texts (seed ${SEED})`, { timeout: 3_600_000 }, () => {
  const prng = new Prng(SEED);
  for (let i = 0; i < 10 * MUTATIONS; i += 1) {
    const text = `INSERT t VALUES (1)${Array.from({ length: prng.below(12) }, () => prng.pick(PIECES)).join('')}`;
    const sql = Buffer.from(text, 'latin1');
    const [all, some] = [lex(sql, DEFAULT_TEXT_MODE), lex(sql, DEFAULT_TEXT_MODE, 'without plain rows')];
    const starts = new Set(some.tokens.map(({ from }) => from));
    expect(some, text).toEqual({ ...all, tokens: all.tokens.filter(({ from }) => starts.has(from)) });
    const left = all.tokens.filter(({ from }) => !starts.has(from));
    const shown = left.map((token) => ('text' in token ? token.text : token.kind)).join('');
    expect(shown, text).toMatch(/^(,\(([\d,.-]|NULL|_BINARY|string)*\))*$/);
  }
});
