/** Finds the tables that a logged transaction creates, alters or gives a new name, or the kind of object that it changes. */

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

/** A query event has the whole seconds for which its statement ran behind the connection id. */
const RAN_FOR_AT = EVENT_HEADER_BYTES + 4;
/** No server rebuilds a table faster than this. */
const BYTES_PER_SECOND_MAX = 1024 ** 3;

/** An ALTER TABLE with one of these words can store values that it has computed, or fill a FULLTEXT index. */
const COMPUTES: ReadonlySet<string> = new Set(['MODIFY', 'CHANGE', 'CONVERT', 'SERIAL', 'STORED', 'FULLTEXT']);

/** The first of these words in a statement tells the kind of object that it changes. */
const KINDS: ReadonlyMap<string, string> = new Map(
  Object.entries({
    accounts: ['GRANT', 'REVOKE', 'USER', 'ROLE', 'PASSWORD'],
    events: ['EVENT'],
    routines: ['PROCEDURE', 'FUNCTION'],
    schemas: ['DATABASE', 'SCHEMA'],
    triggers: ['TRIGGER'],
    views: ['VIEW'],
  }).flatMap(([kind, words]) => words.map((word) => [word, kind] as const)),
);

export type LoggedDefinition = Readonly<{
  tables: readonly QualifiedName[];
  /** What a statement without tables changes, such as `views`, or null if that is not known. */
  kind: string | null;
  /** It cannot have changed the rows of a table that is larger. Most statements change none, and have 0. */
  rewrittenBytes: number;
  /** An engine that the statement names although InnoDB cannot stand for it, or null. */
  engine: string | null;
  seconds: number;
}>;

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
        const seconds = timestamp;
        if (tables.length === 0)
          return { tables, kind: kindChangedBy(query), rewrittenBytes: 0, engine: null, seconds };
        const mayCompute = size - EVENT_CRC_BYTES > STATEMENT_BYTES_MAX || computesValues(query);
        const rewrittenBytes = mayCompute ? (event.readUInt32LE(RAN_FOR_AT) + 1) * BYTES_PER_SECOND_MAX : 0;
        const engine = engineWithoutSubstitute(query.statement, textModeOf(query));
        return { tables, kind: null, rewrittenBytes, engine, seconds };
      }
      at += size;
    }
  } catch (error) {
    if (!(error instanceof PhxError)) throw error;
  }
  return null;
}

function kindChangedBy(query: QueryWithStatus): string | null {
  for (const { kind, text } of tokensOfQuery(query)) {
    const changed = kind === 'word' ? KINDS.get(text.toUpperCase()) : undefined;
    if (changed !== undefined) return changed;
  }
  return null;
}

/** A new table's rows come as row events. */
function computesValues(query: QueryWithStatus): boolean {
  const reader = new TokenReader(tokensOfQuery(query), query.schema);
  if (reader.skip('CREATE') && reader.skip('TABLE')) return false;
  while (reader.next !== null) {
    if (reader.next.kind === 'word' && COMPUTES.has(reader.next.text.toUpperCase())) return true;
    if (reader.skip('DEFAULT')) {
      if (reader.sign('(')) return true;
    } else if (reader.skip('AUTO_INCREMENT')) {
      // With a number, it is an option of the table.
      if (!/^[=\d]/.test(reader.next?.text ?? '')) return true;
    } else reader.take();
  }
  return false;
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
  if (skipAny('RENAME', 'OPTIMIZE', 'REPAIR')) {
    return skipAny('TABLE', 'TABLES')
      ? [reader.name(), ...namesAfter(() => reader.skip('TO') || reader.sign(','))]
      : [];
  }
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
