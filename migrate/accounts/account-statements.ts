/** Decides about the account statements of a dump, such as `mysqldump --users` writes. */

import { ROOT_PRIVILEGES } from '../../mysql/restrictions/privileges.ts';
import { edited, splitAtCommas } from '../../mysql/sql/token-edits.ts';
import { type TextMode, type Token, textOf, tokensOf } from '../../mysql/sql/tokenizer.ts';
import type { Report } from '../shared/report.ts';
import { accountLabel, isHarmless, isReservedUser } from './accounts.ts';
import type { Existing } from './existing.ts';

export class AccountStatements {
  /** The labels of the accounts that the statements create. */
  readonly created = new Set<string>();
  readonly #dropped = new Set<string>();
  readonly #kept = new Set<string>();
  readonly #existing: Existing;
  readonly #report: Report;

  constructor(existing: Existing, report: Report) {
    this.#existing = existing;
    this.#report = report;
  }

  /** Returns the text to run, or null if the statement names an account that the import leaves alone. */
  plan(sql: Buffer, mode: TextMode): Buffer | null {
    const tokens = [...tokensOf(sql, mode)];
    const named = tokens.flatMap((token, i) =>
      tokens[i + 1]?.key === '@' ? [[textOf(sql, token, mode), textOf(sql, tokens[i + 2], mode)] as const] : [],
    );
    const reserved = named.find(([user]) => isReservedUser(user));
    if (reserved !== undefined) {
      this.#report.note('accountsLeftOut', accountLabel(...reserved));
      return null;
    }
    const verb = tokens[0]?.key ?? '';
    const account = named.at(/^(GRANT|REVOKE|SET)$/.test(verb) ? -1 : 0);
    const label = account === undefined ? textOf(sql, tokens.at(-1), mode) : accountLabel(...account);
    if (verb === 'DROP') this.#dropped.add(label);
    if (verb === 'CREATE' && account !== undefined) {
      const wouldFail = tokens[2]?.key !== 'IF' && this.#existing.hasAccount(...account) && !this.#dropped.has(label);
      (wouldFail && named.length === 1 + rolesIn(tokens) ? this.#kept : this.created).add(label);
    }
    if (!this.#kept.has(label)) return verb === 'GRANT' ? this.#withHarmlessPrivileges(sql, tokens, label) : sql;
    this.#report.note('accountsKept', label);
    return null;
  }

  #withHarmlessPrivileges(sql: Buffer, tokens: readonly Token[], label: string): Buffer {
    const on = tokens.findIndex(({ key }) => key === 'ON');
    const [first, last] = [tokens[1], tokens[on - 1]];
    if (on < 2 || tokens[on + 1]?.key !== '*' || tokens[on + 2]?.key !== '.' || !first || !last) return sql;
    const privileges = splitAtCommas(tokens.slice(1, on)).map((words) => words.map(({ key }) => key).join(' '));
    const leftOut = privileges.filter((privilege) => privilege !== 'USAGE' && !isHarmless(privilege));
    if (leftOut.length === 0) return sql;
    const isAll = first.key === 'ALL';
    this.#report.note('privilegesLeftOut', `${label}: ${isAll ? 'all that root lacks' : leftOut.join(', ')}`);
    const kept = isAll ? ROOT_PRIVILEGES : privileges.filter(isHarmless);
    return edited(sql, [{ from: first.from, to: last.to, text: kept.join(', ') || 'USAGE' }]);
  }
}

/** Counts the roles after DEFAULT ROLE in a CREATE USER. */
function rolesIn(tokens: readonly Token[]): number {
  const at = tokens.findIndex(({ key }, i) => key === 'ROLE' && tokens[i - 1]?.key === 'DEFAULT');
  return at < 0 ? 0 : tokens.slice(at).filter(({ key }) => key === '@').length;
}
