/** Makes the options of a CREATE TABLE fit the cluster, which has only InnoDB and lets no account name files. */

import { closingIndex, type Edit } from '../../mysql/sql/token-edits.ts';
import { type TextMode, type Token, textOf } from '../../mysql/sql/tokenizer.ts';

/** InnoDB refuses these options of other engines, or gives them another meaning. */
const NOT_FOR_INNODB = ['KEY_BLOCK_SIZE', 'PAGE_CHECKSUM', 'TRANSACTIONAL'];
const ROW_FORMATS_OF_INNODB = ['DYNAMIC', 'COMPACT', 'REDUNDANT', 'COMPRESSED', 'DEFAULT'];

export type TableOptions = Readonly<{
  /** The engine that the dump names, if that is not InnoDB. */
  otherEngine: string | null;
  namesDirectory: boolean;
  edits: readonly Edit[];
}>;

/** It looks only at the words after the list of columns, so names, defaults and comments stay as they are. */
export function fitTableOptions(sql: Buffer, tokens: readonly Token[], mode: TextMode): TableOptions {
  const open = tokens.findIndex(({ key }) => key === '(');
  const rest = open < 0 ? [] : tokens.slice(closingIndex(tokens, open) + 1);
  const query = rest.findIndex(({ key }) => key === 'SELECT');
  const options = (query < 0 ? rest : rest.slice(0, query)).flatMap((token, i) => {
    const value = rest[i + 2];
    if (token.kind !== 'word' || rest[i + 1]?.key !== '=' || value === undefined) return [];
    const from = token.key === 'DIRECTORY' ? (rest[i - 1] ?? token).from : token.from;
    return [{ name: token.key, value: textOf(sql, value, mode), from, valueFrom: value.from, to: value.to }];
  });
  const otherEngine = options.find(({ name, value }) => name === 'ENGINE' && !/^innodb$/i.test(value))?.value ?? null;
  const edits = options.flatMap(({ name, value, from, valueFrom, to }) => {
    if (otherEngine !== null && name === 'ENGINE') return [{ from: valueFrom, to, text: 'InnoDB' }];
    const isRefused =
      name === 'DIRECTORY' ||
      (name === 'ROW_FORMAT' && !ROW_FORMATS_OF_INNODB.includes(value.toUpperCase())) ||
      (otherEngine !== null && NOT_FOR_INNODB.includes(name));
    return isRefused ? [{ from, to, text: '' }] : [];
  });
  return { otherEngine, namesDirectory: options.some(({ name }) => name === 'DIRECTORY'), edits };
}
