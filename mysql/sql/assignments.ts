// Takes a SET statement apart.

import { splitAtCommas } from './token-edits.ts';
import { type TextMode, type Token, textOf } from './tokenizer.ts';

const SCOPES = 'GLOBAL|PERSIST|PERSIST_ONLY|SESSION|LOCAL';
const TARGET = new RegExp(`^(?:(${SCOPES}) |(@ @ )(?:(${SCOPES}) \\. )?)?(\\w+(?: \\. \\w+)?) (?:: )?= `);

/**
 * `name` is that of a system variable, in lower case. For anything else, such as a user variable or NAMES, it is '', and
 * `value` has all tokens of the assignment.
 */
export type Assignment = Readonly<{ name: string; isGlobal: boolean; value: readonly Token[]; text: string }>;

/** `statement` has the tokens of a whole SET statement. A keyword for the scope also counts for later assignments. */
export function assignmentsOf(sql: Buffer, statement: readonly Token[], mode: TextMode): readonly Assignment[] {
  let carried = 'SESSION';
  return splitAtCommas(statement.slice(1)).map((tokens) => {
    const words = tokens.map((token) => (token.kind === 'name' ? textOf(sql, token, mode) : token.key || "'"));
    const [target = '', keyword, at, scope = 'SESSION', name = ''] = TARGET.exec(words.join(' ')) ?? [];
    carried = keyword ?? carried;
    return {
      name: name.replaceAll(' ', '').toLowerCase(),
      isGlobal: name !== '' && !['SESSION', 'LOCAL'].includes(at === undefined ? carried : scope),
      value: tokens.slice(target.split(' ').length - 1),
      text: sql.toString('latin1', tokens[0]?.from, tokens.at(-1)?.to),
    };
  });
}
