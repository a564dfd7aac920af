/**
 * Names InnoDB where the master has put it in the place of a disabled engine. MySQL logs the statement as it was typed,
 * so a server that has the engine would create a MEMORY table, for example, and lose its rows at the next restart.
 */
import { PhxError } from '../../../base/errors.ts';
import { definitionHead, HAS_SUBSTITUTE, NO_SUBSTITUTE, optionsIn } from '../../sql/table-engines.ts';
import { edited } from '../../sql/token-edits.ts';
import { textOf, tokensOf } from '../../sql/tokenizer.ts';
import { EVENT_CRC_BYTES } from '../binlog-event.ts';
import { tokenizerCharset } from '../client-charsets.ts';
import { withDdl } from '../ddl-event.ts';
import { readQueryWithStatus } from '../query-status.ts';
import { textModeOf } from '../statement-tokens.ts';

/** Takes a query event. One that cannot be read is left for the applier. */
export function withSubstitutedEngines(event: Buffer): Buffer {
  try {
    const query = readQueryWithStatus(event.subarray(0, -EVENT_CRC_BYTES));
    const { statement } = query;
    if (!/engine/i.test(statement.toString('latin1'))) return event;
    const mode = { ...textModeOf(query), charset: tokenizerCharset(query.clientCollation) };
    const tokens = [...tokensOf(statement, mode)];
    const head = definitionHead(tokens);
    const edits = (head === undefined ? [] : optionsIn(tokens.slice(head.length))).flatMap(({ name, value }) => {
      const engine = name === 'ENGINE' ? textOf(statement, value, mode) : '';
      return HAS_SUBSTITUTE.test(engine) || NO_SUBSTITUTE.test(engine) ? [{ ...value, text: ' InnoDB ' }] : [];
    });
    return edits.length === 0 ? event : withDdl(event, edited(statement, edits).toString('latin1'));
  } catch (error) {
    if (error instanceof PhxError) return event;
    throw error;
  }
}
