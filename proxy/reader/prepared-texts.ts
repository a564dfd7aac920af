// Finds out how the texts begin that a procedure puts together and prepares.

import type { Word } from './statement-text.ts';

/** MySQL prepares one statement, so these first words leave it no way to get past super_read_only. */
const HARMLESS_TEXT =
  /^['"](?:[\s(]|\\[nrt])*(SELECT|WITH|TABLE|VALUES|SHOW|EXPLAIN|DO|INSERT|REPLACE|UPDATE|DELETE|TRUNCATE|SET\s+@\w|(CREATE|DROP|ALTER)\s+(TEMPORARY|TABLE|INDEX))/i;
const BLOCK = /^(IF|CASE|WHILE|LOOP|REPEAT)$/;
const BEFORE_STATEMENT = /^(;|:|BEGIN|THEN|ELSE|DO|LOOP|REPEAT)$/;

export class PreparedTexts {
  readonly #sql: Buffer;
  readonly #words: readonly Word[];
  /** Without it, each branch that appends to a text would double the work. */
  readonly #known = new Map<number, boolean>();

  constructor(sql: Buffer, words: readonly Word[]) {
    this.#sql = sql;
    this.#words = words;
  }

  /** Whether the value of the expression at this word is known to begin harmlessly. */
  beginsHarmlessly(at: number): boolean {
    const key = this.#keyAt(at);
    if (key === 'NULL') return true;
    if (key === 'CONCAT' && this.#keyAt(at + 1) === '(') return this.beginsHarmlessly(at + 2);
    if (key === "'")
      return HARMLESS_TEXT.test(this.#sql.toString('latin1', this.#words[at]?.from, this.#words[at]?.to));
    const known = this.#known.get(at) ?? this.#ofVariable(at);
    this.#known.set(at, known);
    return known;
  }

  /** Follows a variable back through its assignments, up to one that the procedure cannot skip. */
  #ofVariable(at: number): boolean {
    const isUsers = this.#keyAt(at) === '@';
    const name = this.#nameAt(isUsers ? at + 1 : at);
    let isAssigned = false;
    let depth = 0;
    // The search begins before this statement, which may append to the variable itself.
    for (let i = this.#statementBefore(at); i > 0; i -= 1) {
      const [before, key] = [this.#keyAt(i - 1), this.#keyAt(i)];
      if (BLOCK.test(key) && before === 'END') depth += 1;
      else if (BLOCK.test(key) && BEFORE_STATEMENT.test(before)) depth = Math.max(0, depth - 1);
      else if (/^(ELSE|ELSEIF|WHEN)$/.test(key) && before === ';') depth ||= 1;
      if (key !== name[0] || (before === '@') !== isUsers || this.#nameAt(i).join() !== name.join()) continue;
      const value = this.#valueAssignedAt(i + name.length - 1, isUsers ? this.#keyAt(i - 2) : before);
      if (value === 'none') continue;
      if (value === 'unknown' || !this.beginsHarmlessly(value)) return false;
      isAssigned = true;
      if (depth === 0) break;
    }
    return isAssigned;
  }

  /** Returns the words of a variable's name. That of a user variable may have dots, as those of the sys schema do. */
  #nameAt(at: number): readonly string[] {
    let end = at + 1;
    while (this.#keyAt(end) === '.') end += 2;
    return this.#words.slice(at, end).map(({ key }) => key);
  }

  /** Returns where the value begins that the variable ending at this word gets there. `verb` is the word before it. */
  #valueAssignedAt(at: number, verb: string): number | 'unknown' | 'none' {
    const next = this.#keyAt(at + 1);
    if (next === ':' && this.#keyAt(at + 2) === '=') return at + 3;
    if (next === '=' && (verb === 'SET' || verb === ',')) return at + 2;
    if (verb === 'DECLARE') {
      const end = this.#words.findIndex(({ key }, i) => i > at && (key === 'DEFAULT' || key === ';'));
      return this.#keyAt(end) === 'DEFAULT' ? end + 1 : 'none';
    }
    if (verb !== 'INTO') return 'none';
    const start = this.#statementBefore(at);
    const select = this.#words.findIndex(({ key }, i) => i > start && i < at && key === 'SELECT');
    return select < 0 ? 'unknown' : select + 1;
  }

  /** Returns where the previous statement ends, or -1. */
  #statementBefore(at: number): number {
    return this.#words.findLastIndex(({ key }, i) => i < at && key === ';');
  }

  #keyAt(at: number): string {
    return this.#words[at]?.key ?? '';
  }
}
