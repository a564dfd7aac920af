/** Names InnoDB in a definition that MySQL has refused because of MyISAM or MEMORY, so the log names InnoDB too. */

import { definitionHead, HAS_SUBSTITUTE, optionsIn } from '../../../mysql/sql/table-engines.ts';
import { closingIndex, type Edit, edited } from '../../../mysql/sql/token-edits.ts';
import { select } from '../connections/own-sql.ts';
import { keysOf, type Refused, unquoted, type Verdict } from './equivalent.ts';

const DISABLED_ENGINE = 3161;
/** InnoDB lacks an option (1031, 1478), or MySQL takes CREATE TABLE … SELECT for two transactions (1786). */
export const ENGINE_ERRORS: readonly number[] = [DISABLED_ENGINE, 1031, 1478, 1786];

export async function withInnodb(refused: Refused): Promise<Verdict> {
  const { sql, tokens } = refused;
  const head = definitionHead(tokens);
  if (head === undefined) return null;
  const options = optionsIn(tokens.slice(head.length));
  const engines = options.filter(({ name }) => name === 'ENGINE').map(({ value }) => value);
  const disabled = engines.filter((value) => HAS_SUBSTITUTE.test(unquoted(refused, value)));
  const takesDefault = engines.length === 0 && head[0] === 'CREATE';
  // An error about an option of InnoDB comes with warnings, which a query of ours would replace.
  if (disabled.length === 0 && !(takesDefault && [DISABLED_ENGINE, 1786].includes(refused.errno))) return null;
  const engine = takesDefault ? await defaultEngine(refused, head[1] === 'TEMPORARY') : unquoted(refused, disabled[0]);
  if (!HAS_SUBSTITUTE.test(engine)) return null;
  const edits: Edit[] = disabled.map((value) => ({ ...value, text: ' InnoDB ' }));
  for (const { name, value } of options) {
    if (name === 'ROW_FORMAT' && value.key === 'FIXED') edits.push({ ...value, text: 'DEFAULT' });
    if (name === 'KEY_BLOCK_SIZE' && /^\d+$/.test(value.key)) edits.push({ ...value, text: '0' });
  }
  if (takesDefault) {
    const rest = keysOf(tokens.slice(head.length, head.length + 2));
    if (rest.includes('LIKE')) return null;
    const hasColumns = /^\( (?!(SELECT|WITH|TABLE|VALUES|\()$)/.test(rest);
    const at = tokens[hasColumns ? closingIndex(tokens, head.length) : head.length - 1]?.to ?? sql.length;
    edits.push({ from: at, to: at, text: ' ENGINE = InnoDB ' });
  }
  const message = `Storage engine ${engine} is disabled (Table creation is disallowed). Using storage engine InnoDB.`;
  return { sql: edited(sql, edits), warning: { errno: DISABLED_ENGINE, message } };
}

async function defaultEngine(refused: Refused, isTemporary: boolean): Promise<string> {
  const [row] = await refused.ask(select([isTemporary ? '@@default_tmp_storage_engine' : '@@default_storage_engine']));
  return row?.[0] ?? '';
}
