/** Follows the SET statements of a dump, because some of them change how the text after them is read. */

import type { Assignment } from '../../mysql/sql/assignments.ts';
import { type TextMode, type Token, textOf } from '../../mysql/sql/tokenizer.ts';

export const FIRST_CHARSET = 'utf8mb4';

/** What one assignment changes. `variable` is in upper case, and a user variable begins with `@`. */
export type Change = Readonly<{ variable: string; global: boolean; value: readonly Token[] }>;

export function changeBy({ name, isGlobal: global, value }: Assignment): Change {
  if (name !== '') return { variable: name.toUpperCase(), global, value };
  const equals = value.findIndex(({ key }) => key === '=');
  if (equals >= 0) return { variable: variableIn(value.slice(0, equals)), global, value: value.slice(equals + 1) };
  const [first, second] = value;
  const charsetAt = first?.key === 'NAMES' || first?.key === 'CHARSET' ? 1 : second?.key === 'SET' ? 2 : 0;
  return {
    variable: charsetAt === 0 ? '' : 'CHARACTER_SET_CLIENT',
    global,
    value: value.slice(charsetAt, charsetAt + 1),
  };
}

function variableIn(tokens: readonly Token[]): string {
  const words = tokens.filter(({ kind }) => kind === 'word').map(({ key }) => key);
  return tokens[0]?.key === '@' && tokens[1]?.key !== '@' ? `@${words.join('.')}` : (words.at(-1) ?? '');
}

export class Session {
  mode: TextMode = { charset: FIRST_CHARSET, backslashEscapes: true, ansiQuotes: false };
  /** A dump saves both settings in user variables and restores them from there. */
  readonly #values = new Map([['CHARACTER_SET_CLIENT', FIRST_CHARSET]]);

  assign(sql: Buffer, assignments: readonly Change[]): void {
    const values = assignments.map(({ value }) =>
      value[0]?.key === '@' ? this.#values.get(variableIn(value)) : textOf(sql, value[0], this.mode),
    );
    assignments.forEach(({ variable, global }, i) => {
      if (!global) this.#values.set(variable, values[i] ?? '');
    });
    const sqlMode = (this.#values.get('SQL_MODE') ?? '').toUpperCase().split(',');
    this.mode = {
      charset: (this.#values.get('CHARACTER_SET_CLIENT') ?? '').toLowerCase(),
      backslashEscapes: !sqlMode.includes('NO_BACKSLASH_ESCAPES'),
      ansiQuotes: sqlMode.includes('ANSI_QUOTES') || sqlMode.includes('ANSI'),
    };
  }
}
