/**
 * Adds the session settings that MySQL has left out of a statement about a table. It logs them only if the text seems
 * to need them, and a worker of the applier keeps the last value that it was sent, which is then another session's.
 */
import { PhxError } from '../../../base/errors.ts';
import { EVENT_CRC_BYTES, sealEvent } from '../binlog-event.ts';
import { STATUS_AT, STATUS_LENGTH_AT } from '../ddl-event.ts';
import { type QueryWithStatus, readQueryWithStatus, STATUS_CODE } from '../query-status.ts';
import { tokensOfQuery } from '../statement-tokens.ts';
import { TokenReader } from '../token-reader.ts';
import { isComposedTable } from './composed-statement.ts';

/**
 * `hasExplicitDefaults` is the server's explicit_defaults_for_timestamp. With it off, any ALTER TABLE gives the first
 * TIMESTAMP NOT NULL column an ON UPDATE. A CREATE TABLE that MySQL has composed says everything, so it gets ON.
 * The master has accepted the statement, so sql_require_primary_key may be off.
 */
export function withSessionDefaults(event: Buffer, hasExplicitDefaults: () => boolean): Buffer {
  const query = aboutTable(event);
  if (query === null) return event;
  const { explicitDefaultsAt, endOfEarlyVariables } = query;
  const isComposed = isComposedTable(event);
  const added = [
    ...(explicitDefaultsAt === undefined
      ? [STATUS_CODE.EXPLICIT_DEFAULTS, Number(isComposed || hasExplicitDefaults())]
      : []),
    // A value that the master has logged comes later, and overrides this one.
    ...[STATUS_CODE.REQUIRE_PRIMARY_KEY, 0],
  ];
  const at = STATUS_AT + endOfEarlyVariables;
  const copy = Buffer.concat([event.subarray(0, at), Buffer.from(added), event.subarray(at)]);
  copy.writeUInt16LE(event.readUInt16LE(STATUS_LENGTH_AT) + added.length, STATUS_LENGTH_AT);
  if (isComposed && explicitDefaultsAt !== undefined) copy[STATUS_AT + explicitDefaultsAt] = 1;
  return sealEvent(copy);
}

/** Returns the statement if it may create or rebuild a table. One that cannot be read is left for the applier. */
function aboutTable(event: Buffer): QueryWithStatus | null {
  try {
    const query = readQueryWithStatus(event.subarray(0, -EVENT_CRC_BYTES));
    const reader = new TokenReader(tokensOfQuery(query), query.schema);
    const skipAny = (...words: string[]): boolean => words.some((word) => reader.skip(word));
    const isAboutTable =
      skipAny('OPTIMIZE', 'REPAIR') ||
      (reader.skip('DROP') && reader.skip('INDEX')) ||
      (skipAny('CREATE', 'ALTER') && skipAny('TABLE', 'INDEX', 'UNIQUE', 'FULLTEXT', 'SPATIAL'));
    return isAboutTable ? query : null;
  } catch (error) {
    if (error instanceof PhxError) return null;
    throw error;
  }
}
