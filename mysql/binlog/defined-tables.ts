/** Finds the tables that a logged transaction creates, alters or gives a new name. */

import { PhxError } from '../../base/errors.ts';
import { engineWithoutSubstitute } from '../sql/table-engines.ts';
import { asComposed } from './applier/composed-statement.ts';
import { EVENT_CRC_BYTES, EVENT_HEADER_BYTES, EVENT_TYPE, parseEventHeader } from './binlog-event.ts';
import { type QueryWithStatus, readQueryWithStatus } from './query-status.ts';
import { textModeOf, tokensOfQuery } from './statement-tokens.ts';
import { type QualifiedName, TokenReader } from './token-reader.ts';

/** The caller runs between commits, so it reads only this much of a statement. */
const STATEMENT_BYTES_MAX = 64 * 1024;
/** MySQL allows no other name. It would refuse to look one up that a misread statement has yielded. */
const NAME = /^[^\0\u{10000}-\u{10ffff}]{1,64}$/u;
const BEGIN = Buffer.from('\0BEGIN');

/** `engine` is one that the statement names although InnoDB cannot stand for it, or null. */
export type LoggedDefinition = Readonly<{ tables: readonly QualifiedName[]; engine: string | null; seconds: number }>;

/** `events` are the transaction's bytes, of which the end may be missing. Bytes that cannot be read yield no table. */
export function definitionIn(events: Uint8Array): LoggedDefinition | null {
  try {
    for (let at = 0; at + EVENT_HEADER_BYTES <= events.length;) {
      const { type, size, timestamp } = parseEventHeader(events, at);
      if (type === EVENT_TYPE.TABLE_MAP || size < EVENT_HEADER_BYTES) break;
      const end = at + Math.min(size - EVENT_CRC_BYTES, STATEMENT_BYTES_MAX);
      if (type === EVENT_TYPE.QUERY && !BEGIN.every((byte, i) => events[end - BEGIN.length + i] === byte)) {
        const event = asComposed(Buffer.from(events.subarray(at, end + EVENT_CRC_BYTES)));
        const query = readQueryWithStatus(event.subarray(0, -EVENT_CRC_BYTES));
        const tables = tablesDefinedBy(query);
        const engine = tables.length === 0 ? null : engineWithoutSubstitute(query.statement, textModeOf(query));
        return { tables, engine, seconds: timestamp };
      }
      at += size;
    }
  } catch (error) {
    if (!(error instanceof PhxError)) throw error;
  }
  return null;
}

/** The result may also have names of tables that do not exist, such as the old name of a table. */
function tablesDefinedBy(query: QueryWithStatus): readonly QualifiedName[] {
  return namesIn(new TokenReader(tokensOfQuery(query), query.schema))
    .filter((table) => table !== null)
    .filter(({ schema, name }) => NAME.test(schema) && NAME.test(name));
}

function namesIn(reader: TokenReader): readonly (QualifiedName | null)[] {
  const skipAny = (...words: string[]): boolean => words.some((word) => reader.skip(word));
  const namesAfter = (isBeforeName: () => boolean): (QualifiedName | null)[] => {
    const names: (QualifiedName | null)[] = [];
    while (reader.next !== null) {
      if (isBeforeName()) names.push(reader.name());
      else reader.take();
    }
    return names;
  };
  if (reader.skip('RENAME')) return skipAny('TABLE', 'TABLES') ? namesAfter(() => reader.skip('TO')) : [];
  if (reader.skip('ALTER')) {
    const renamesTable = (): boolean =>
      reader.skip('RENAME') && (skipAny('TO', 'AS') || reader.sign('=') || !skipAny('COLUMN', 'INDEX', 'KEY'));
    // EXCHANGE PARTITION names a second table.
    return reader.skip('TABLE') ? [reader.name(), ...namesAfter(() => reader.skip('TABLE') || renamesTable())] : [];
  }
  if (reader.skip('CREATE')) {
    if (reader.skip('TABLE')) {
      reader.ifExists();
      return [reader.name()];
    }
    skipAny('UNIQUE', 'FULLTEXT', 'SPATIAL');
  } else if (!reader.skip('DROP')) return [];
  return reader.skip('INDEX') ? namesAfter(() => reader.skip('ON')) : [];
}
