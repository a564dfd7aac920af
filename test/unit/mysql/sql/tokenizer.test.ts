// Checks where the tokenizer lets words, quotes and comments end.

import { expect, test } from 'vitest';
import { Prng } from '../../../../base/prng.ts';
import { quotedEnd, type TextMode, Tokenizer } from '../../../../mysql/sql/tokenizer.ts';

function pieces(text: string, change: Partial<TextMode> = {}): string {
  const sql = Buffer.from(text, 'latin1');
  const tokenizer = new Tokenizer(sql, { charset: 'latin1', backslashEscapes: true, ansiQuotes: false, ...change });
  const found: string[] = [];
  while (tokenizer.next()) {
    const { kind, from, to, closed } = tokenizer;
    found.push(`${closed ? '' : 'open '}${kind}[${sql.toString('latin1', from, to)}]`);
  }
  return found.join(' ');
}

test.each<[string, string, Partial<TextMode>, string]>([
  ['a doubled quote does not end a name', '`a``b`.c', {}, 'name[`a``b`] sign[.] word[c]'],
  ['a backslash hides a quote in a string', "'a\\'b' c", {}, "string['a\\'b'] word[c]"],
  ['NO_BACKSLASH_ESCAPES makes it a plain character', "'a\\' c", { backslashEscapes: false }, "string['a\\'] word[c]"],
  ['ANSI_QUOTES makes double quotes a name', '"a\\" c', { ansiQuotes: true }, 'name["a\\"] word[c]'],
  ['the second byte of a GBK character is no backslash', "'\x95\\' c", { charset: 'gbk' }, "string['\x95\\'] word[c]"],
  ['two dashes begin a comment only before a blank', '1--2 -- 3', {}, 'word[1] sign[-] sign[-] word[2] comment[-- 3]'],
  ['a version comment holds code', '/*!50106a*/', {}, 'version start[/*!50106] word[a] version end[*/]'],
  [
    'a version has six digits only before a blank',
    '/*!100100 /*!100100a',
    {},
    'version start[/*!100100] version start[/*!10010] word[0a]',
  ],
  ['an unclosed comment runs to the end', "a /* '", {}, "word[a] open comment[/* ']"],
  ['an unclosed string runs to the end', "'a\\", {}, "open string['a\\]"],
])('%s', (_, text, mode, expected) => {
  expect(pieces(text, mode)).toBe(expected);
});

test.each<[boolean, RegExp]>([
  [true, /^'(?:[^'\\]|\\.|'')*'(?!')/],
  [false, /^'(?:[^']|'')*'(?!')/],
])('a long string ends where a regular expression says, with backslashEscapes = %s', (backslashEscapes, string) => {
  const prng = new Prng(1);
  for (let i = 0; i < 3000; i += 1) {
    const piece = (): string => prng.pick(["'", "''", '\\', '\\\\', "\\'", 'a'.repeat(prng.below(120))]);
    const text = `'${Array.from({ length: prng.below(12) }, piece).join('')}`;
    const end = quotedEnd(Buffer.from(text), 0, { charset: 'utf8', backslashEscapes, ansiQuotes: false });
    expect(end, text).toBe(string.exec(text)?.[0].length ?? Number.POSITIVE_INFINITY);
  }
});
