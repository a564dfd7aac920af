/** Keeps the collations of a dump, where the same text would mean another one here, and replaces those that the operator names. */

import type { Edit } from '../../mysql/sql/token-edits.ts';
import { type TextMode, type Token, textOf } from '../../mysql/sql/tokenizer.ts';

/** MySQL 5 and MariaDB mean this by `CHARSET=utf8mb4`. MySQL 8 means utf8mb4_0900_ai_ci, which compares differently. */
export const OLD_DEFAULT_COLLATION = 'utf8mb4_general_ci';

const BEFORE_DECLARATION = /^(\)|CHAR|(TINY|MEDIUM|LONG)?TEXT|DEFAULT|INNODB|MEMORY|MYISAM)$/;
const AFTER_DECLARATION = /^([,;()]|RETURN|BEGIN|SELECT|SET|AS)$/;

/** Maps a collation of the dump, in lower case, to the one to use. The key `utf8mb4` stands for none being named. */
export type Collations = Readonly<Record<string, string>>;

export type FittedCollations = Readonly<{
  edits: readonly Edit[];
  /** The keys of `collations` that were used. */
  replaced: readonly string[];
  /** The statement declares something as utf8mb4 without a collation. */
  declaresBare: boolean;
  /** It converts a value to utf8mb4 without a collation, and the syntax has no place for one. */
  convertsBare: boolean;
}>;

/** `isStoredCode` says that the statement has a body, in which CHARACTER SET need not be part of a declaration. */
export function fitCollations(
  sql: Buffer,
  tokens: readonly Token[],
  mode: TextMode,
  collations: Collations,
  isStoredCode: boolean,
): FittedCollations {
  const found = { edits: [] as Edit[], replaced: [] as string[], declaresBare: false, convertsBare: false };
  const keyAt = (i: number): string => tokens[i]?.key ?? '';
  /** For each open parenthesis, the word before it. */
  const calls: string[] = [];
  for (const [i, token] of tokens.entries()) {
    if (token.key === '(') calls.push(keyAt(i - 1));
    if (token.key === ')') calls.pop();
    const before = keyAt(i - 1) === '=' ? i - 2 : i - 1;
    if (/^COLLAT(E|ION_\w+)$/.test(keyAt(before))) {
      const name = textOf(sql, token, mode).toLowerCase();
      if (!Object.hasOwn(collations, name)) continue;
      found.edits.push({ ...token, text: collations[name] as string });
      found.replaced.push(name);
    }
    if (token.key !== 'UTF8MB4' || keyAt(i + 1) === 'BINARY' || hasCollation(tokens, i)) continue;
    if (['CAST', 'CONVERT'].includes(calls.at(-1) ?? '')) {
      found.convertsBare ||= keyAt(i + 2) !== 'COLLATE';
      continue;
    }
    const start = keyAt(before) === 'SET' && keyAt(before - 1) === 'CHARACTER' ? before - 1 : before;
    const isDeclaration = start < before || keyAt(before) === 'CHARSET';
    const isOfTypeOrTable = BEFORE_DECLARATION.test(keyAt(start - 1)) || keyAt(i - 1) === '=';
    if (isDeclaration ? isStoredCode && !isOfTypeOrTable : keyAt(before) !== 'NAMES') continue;
    if (isDeclaration && keyAt(start - 1) === 'SET') continue;
    found.declaresBare ||= isDeclaration;
    const wanted = collations['utf8mb4'];
    if (wanted === undefined) continue;
    found.edits.push({ from: token.to, to: token.to, text: ` COLLATE ${wanted}` });
    if (isDeclaration) found.replaced.push('utf8mb4');
  }
  return found;
}

/** COLLATE may follow the character set at `at` after other attributes or options. */
function hasCollation(tokens: readonly Token[], at: number): boolean {
  for (let i = at + 1; i < tokens.length && !AFTER_DECLARATION.test(tokens[i]?.key ?? ''); i += 1) {
    if (tokens[i]?.key === 'COLLATE') return true;
  }
  return false;
}

const WIDE = ['utf8mb4', 'utf16', 'utf16le', 'utf32', 'gb18030'];

/** Returns the character sets that a CREATE TABLE names, in lower case. */
export function charsetsIn(tokens: readonly Token[]): readonly string[] {
  return tokens.flatMap(({ key }, i) => {
    if (key === 'JSON') return 'utf8mb4';
    const before = tokens[i - 1]?.key === '=' ? i - 2 : i - 1;
    const word = tokens[before]?.key;
    const isNamed = word === 'CHARSET' || (word === 'SET' && tokens[before - 1]?.key === 'CHARACTER');
    return isNamed && /^\w+$/.test(key) ? key.toLowerCase() : [];
  });
}

/** Whether a dump in the character set `dump` can hold all characters of `column`. mysqldump writes `?` for others. */
export function canHold(dump: string, column: string): boolean {
  if (dump === column || [...WIDE, 'binary'].includes(dump) || ['ascii', 'binary'].includes(column)) return true;
  return /^utf8(mb3)?$/.test(dump) && !WIDE.includes(column);
}
