/** Follows the SET statements of a dump, because some of them change how the text after them is read. */

import { splitAtCommas } from '../../mysql/sql/token-edits.ts';
import { type TextMode, type Token, textOf } from '../../mysql/sql/tokenizer.ts';

export const FIRST_CHARSET = 'utf8mb4';
const BEYOND_SESSION = ['GLOBAL', 'PERSIST', 'PERSIST_ONLY'];

/** One assignment of a SET statement. `variable` is in upper case, and a user variable begins with `@`. */
export type Assignment = Readonly<{ variable: string; global: boolean; value: readonly Token[] }>;

/** `tokens` are those of a whole SET statement. */
export function assignmentsOf(tokens: readonly Token[]): readonly Assignment[] {
  return splitAtCommas(tokens.slice(1)).map((part) => {
    const equals = part.findIndex(({ key }) => key === '=');
    if (equals >= 0) return { ...variableIn(part.slice(0, equals)), value: part.slice(equals + 1) };
    const [first, second] = part;
    const charsetAt = first?.key === 'NAMES' || first?.key === 'CHARSET' ? 1 : second?.key === 'SET' ? 2 : 0;
    const variable = charsetAt === 0 ? '' : 'CHARACTER_SET_CLIENT';
    return { variable, global: false, value: part.slice(charsetAt, charsetAt + 1) };
  });
}

function variableIn(tokens: readonly Token[]): Omit<Assignment, 'value'> {
  const words = tokens.filter(({ kind }) => kind === 'word').map(({ key }) => key);
  const isUsers = tokens[0]?.key === '@' && tokens[1]?.key !== '@';
  if (isUsers) return { variable: `@${words.join('.')}`, global: false };
  return { variable: words.at(-1) ?? '', global: BEYOND_SESSION.includes(words[0] ?? '') };
}

export class Session {
  mode: TextMode = { charset: FIRST_CHARSET, backslashEscapes: true, ansiQuotes: false };
  /** A dump saves both settings in user variables and restores them from there. */
  readonly #values = new Map([['CHARACTER_SET_CLIENT', FIRST_CHARSET]]);

  assign(sql: Buffer, assignments: readonly Assignment[]): void {
    const values = assignments.map(({ value }) =>
      value[0]?.key === '@' ? this.#values.get(variableIn(value).variable) : textOf(sql, value[0], this.mode),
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
