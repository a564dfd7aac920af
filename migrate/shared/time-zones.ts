/**
 * Chooses the time zone in which each row is written. An expression such as DATE(ts) in a generated column, an index or
 * a constraint depends on the time zone of the session that wrote the row, and MySQL does not record that.
 *
 * A row is written in UTC if that gives its stored columns their values, and in the server's default zone otherwise.
 * That zone is used as the fixed offset that it had at the row's time, because an hour occurs twice in autumn.
 */

import { elementsOf, SHOWN_MODE } from '../../mysql/sql/shown-table.ts';
import { closingIndex, splitAtCommas } from '../../mysql/sql/token-edits.ts';
import { type Token, tokensOf } from '../../mysql/sql/tokenizer.ts';
import { sqlText } from '../../mysqld/sql-text.ts';

/**
 * Returns an expression for a row's offset from UTC in minutes, for a session in UTC. Returns null if no expression in
 * the CREATE TABLE `shown` depends on the time zone.
 */
export function offsetOfRows(shown: string, defaultZone: string): string | null {
  const elements = elementsOf([...tokensOf(Buffer.from(shown, 'latin1'), SHOWN_MODE)]);
  const text = (tokens: readonly Token[]): string => shown.slice(tokens[0]?.from, tokens.at(-1)?.to);
  const timestamps = elements.filter(([, type]) => type?.key === 'TIMESTAMP').map((each) => text(each.slice(0, 1)));
  const instants: string[] = [];
  const fitsUtc: string[] = [];
  for (const element of elements) {
    const expression = expressionIn(element);
    const found = expression.flatMap((token, i) => {
      if (token.key !== 'FROM_UNIXTIME') return timestamps.filter((name) => name === text([token]));
      const [seconds = []] = splitAtCommas(expression.slice(i + 2, closingIndex(expression, i + 1)));
      return `FROM_UNIXTIME(${text(seconds)})`;
    });
    instants.push(...found);
    if (found.length > 0 && element.some(({ key }) => key === 'STORED')) {
      // The column may keep less of the value than the expression gives.
      const type = /^(datetime|date|time)\b(\(\d\))?/.exec(text(element.slice(1)))?.[0];
      const stored = type === undefined ? text(expression) : `CAST(${text(expression)} AS ${type})`;
      fitsUtc.push(`${text(element.slice(0, 1))} <=> ${stored}`);
    }
  }
  if (instants.length === 0) return null;
  const offsets = instants.map(
    (at) => `TIMESTAMPDIFF(MINUTE, ${at}, CONVERT_TZ(${at}, '+00:00', ${sqlText(defaultZone)}))`,
  );
  return `IF(${fitsUtc.join(' AND ') || 'FALSE'}, 0, COALESCE(${offsets.join(', ')}, 0))`;
}

/** Returns the expression of a generated column or a check, or the parts of a functional index, with the parentheses. */
function expressionIn(element: readonly Token[]): readonly Token[] {
  const isIndex = ['KEY', 'UNIQUE'].includes(element[0]?.key ?? '');
  const before = isIndex ? ['(', ','] : ['AS', 'CHECK'];
  const open = element.findIndex(({ key }, i) => key === '(' && before.includes(element[i - 1]?.key ?? ''));
  if (open < 0) return [];
  return element.slice(open, isIndex ? undefined : closingIndex(element, open) + 1);
}

/** Such as `-03:30`. */
export const zoneOf = (minutes: number): string =>
  `${minutes < 0 ? '-' : '+'}${Math.floor(Math.abs(minutes) / 60)}:${String(Math.abs(minutes) % 60).padStart(2, '0')}`;
