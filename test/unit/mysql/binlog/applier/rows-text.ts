// Builds the events of row statements from a short text.

import { EVENT_TYPE, encodeEvent } from '../../../../../mysql/binlog/binlog-event.ts';

export const LOGGED = 0x10;
const UNCHECKED = 2;

/** The marks `!` and `^` are a deletion and an update without foreign key checks, as a cascade's are. */
const TYPES: Readonly<Record<string, number>> = {
  '+': EVENT_TYPE.WRITE_ROWS,
  '~': EVENT_TYPE.UPDATE_ROWS,
  '^': EVENT_TYPE.UPDATE_ROWS,
  '-': EVENT_TYPE.DELETE_ROWS,
  '!': EVENT_TYPE.DELETE_ROWS,
};

const event = (type: number, table: string, flags: number, rest: readonly number[]): Buffer =>
  encodeEvent({ type, serverId: 1, body: Buffer.from([table.charCodeAt(0), 0, 0, 0, 0, 0, flags, 0, ...rest]) });

/** Table s has one VARCHAR column, and each of the others has one TINYINT column. Table x has no table map. */
const mapOf = (table: string): Buffer =>
  event(EVENT_TYPE.TABLE_MAP, table, 0, [
    ...[1, 100, 0, 1, table.charCodeAt(0), 0, 1],
    ...(table === 's' ? [15, 2, 9, 0, 0] : [1, 0, 0]),
  ]);

/**
 * `-p1 -c12; ~a34` stands for two statements: delete row 1 of p and rows 1 and 2 of c; then change row 3 of a to 4.
 * Each event has `flags`.
 */
export function encode(text: string, flags: number): Buffer[] {
  return text.split('; ').flatMap((statement) => [
    ...[...'pcgakus'].map(mapOf),
    ...statement.split(' ').map(([kind = '', table = '', ...rows], i, all) => {
      const bitmaps = TYPES[kind] === EVENT_TYPE.UPDATE_ROWS ? [1, 1] : [1];
      const images = rows.flatMap((row) => (table === 's' ? [0, 1, Number(row)] : [0, Number(row)]));
      const own = ('!^'.includes(kind) ? UNCHECKED : 0) | (i === all.length - 1 ? 1 : 0);
      return event(TYPES[kind] ?? 0, table, flags | own, [2, 0, 1, ...bitmaps, ...images]);
    }),
  ]);
}
