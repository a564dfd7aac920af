// Finds the engines and other options that a CREATE TABLE or an ALTER TABLE names.

import { type TextMode, type Token, textOf, tokensOf } from './tokenizer.ts';

const DEFINITION = /^(?:CREATE (?:TEMPORARY )?TABLE(?: IF NOT EXISTS)?|ALTER TABLE) \S+(?: \. \S+)?/;
const HEAD_TOKENS_MAX = 9;

export const HAS_SUBSTITUTE = /^(MyISAM|MEMORY|HEAP)$/i;

/**
 * These engines keep their rows elsewhere, drop them, or exist for their files. Without NO_ENGINE_SUBSTITUTION, MySQL
 * puts InnoDB in their place too, and the table then does something else.
 */
export const NO_SUBSTITUTE = /^(MERGE|MRG_MyISAM|FEDERATED|BLACKHOLE|CSV|ARCHIVE|EXAMPLE|NDB|ndbcluster)$/i;

/** Returns the words up to the table's name, or undefined if the statement defines no table. */
export function definitionHead(tokens: readonly Token[]): readonly string[] | undefined {
  const keys = tokens.slice(0, HEAD_TOKENS_MAX).map(({ key }) => key || "'");
  return DEFINITION.exec(keys.join(' '))?.[0].split(' ');
}

export type Option = Readonly<{ name: string; value: Token }>;

/** Finds the options of the table and of its partitions. A column or an expression may have the same words. */
export function optionsIn(tokens: readonly Token[]): readonly Option[] {
  const options: Option[] = [];
  let [depth, isPartitioned] = [0, false];
  for (const [i, { key }] of tokens.entries()) {
    if (key === 'SELECT' || key === 'TABLE') break;
    depth += Number(key === '(') - Number(key === ')');
    isPartitioned ||= depth === 0 && key === 'PARTITION';
    const isOption = (depth === 0 || isPartitioned) && !['CHANGE', 'COLUMN'].includes(tokens[i - 1]?.key ?? '');
    const value = tokens[tokens[i + 1]?.key === '=' ? i + 2 : i + 1];
    if (isOption && value !== undefined && value.kind !== 'sign') options.push({ name: key, value });
  }
  return options;
}

/** Returns the first engine in these statements that InnoDB cannot stand for, or null. */
export function engineWithoutSubstitute(sql: Buffer, mode: TextMode): string | null {
  if (!/engine/i.test(sql.toString('latin1'))) return null;
  const statements: Token[][] = [[]];
  for (const token of tokensOf(sql, mode)) {
    if (token.key === ';') statements.push([]);
    else statements.at(-1)?.push(token);
  }
  for (const tokens of statements) {
    const head = definitionHead(tokens);
    // What follows may be the body of a stored program, which does not run now.
    if (head === undefined && tokens.some(({ key }, i) => i > 0 && key === 'BEGIN')) return null;
    const engines =
      head === undefined ? [] : optionsIn(tokens.slice(head.length)).filter(({ name }) => name === 'ENGINE');
    const engine = engines.map(({ value }) => textOf(sql, value, mode)).find((name) => NO_SUBSTITUTE.test(name));
    if (engine !== undefined) return engine;
  }
  return null;
}
