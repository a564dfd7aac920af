// This file reads the result of a query that one of PhxSQL's own clients has sent.

import { PhxError } from '../../base/errors.ts';
import {
  type ErrPacket,
  isEof,
  isErr,
  isOk,
  isResultEnd,
  type OkPacket,
  parseColumnName,
  parseErr,
  parseOk,
  parseResultStart,
  parseTextRow,
} from './result.ts';

export type QueryResult =
  | Readonly<{ kind: 'ok'; ok: OkPacket }>
  | Readonly<{ kind: 'err'; err: ErrPacket }>
  | Readonly<{ kind: 'rows'; columns: readonly string[]; rows: readonly (readonly (string | null)[])[] }>;

/** Our own queries return few rows. A longer result is an error, so that it cannot fill the memory. */
export const RESULT_ROWS_MAX = 100_000;
const COLUMNS_MAX = 4096;

/**
 * Collects the packets that answer one COM_QUERY (a single statement, text protocol).
 *
 *   start ──OK/ERR──► done
 *     └─count─► columns ─(last, EOF unless deprecated)─► rows ──EOF/OK/ERR──► done
 */
export class ResultReader {
  readonly #deprecateEof: boolean;
  readonly #optionalMetadata: boolean;
  #stage: 'start' | 'columns' | 'columnsEof' | 'rows' | 'done' = 'start';
  #columnCount = 0;
  readonly #columns: string[] = [];
  readonly #rows: (string | null)[][] = [];

  constructor(options: Readonly<{ deprecateEof: boolean; optionalMetadata?: boolean }>) {
    this.#optionalMetadata = options.optionalMetadata ?? false;
    this.#deprecateEof = options.deprecateEof;
  }

  /** Returns the result after its last packet, and null before. Throws MYSQL_PROTOCOL or TOO_LARGE. */
  push(payload: Uint8Array): QueryResult | null {
    if (this.#stage !== 'columns' && isErr(payload)) return this.#finish({ kind: 'err', err: parseErr(payload) });
    switch (this.#stage) {
      case 'start': {
        if (isOk(payload)) return this.#finish({ kind: 'ok', ok: parseOk(payload) });
        const { columns, described } = parseResultStart(payload, this.#optionalMetadata);
        if (columns === 0 || columns > COLUMNS_MAX) {
          throw new PhxError('MYSQL_PROTOCOL', `read result: ${columns} columns`);
        }
        this.#columnCount = columns;
        if (described) this.#stage = 'columns';
        else this.#stage = this.#deprecateEof ? 'rows' : 'columnsEof';
        return null;
      }
      case 'columns':
        this.#columns.push(parseColumnName(payload));
        if (this.#columns.length === this.#columnCount) this.#stage = this.#deprecateEof ? 'rows' : 'columnsEof';
        return null;
      case 'columnsEof':
        if (!isEof(payload)) throw new PhxError('MYSQL_PROTOCOL', 'read result: no EOF after the columns');
        this.#stage = 'rows';
        return null;
      case 'rows':
        if (this.#deprecateEof ? isResultEnd(payload) : isEof(payload)) {
          return this.#finish({ kind: 'rows', columns: this.#columns, rows: this.#rows });
        }
        if (this.#rows.length >= RESULT_ROWS_MAX) {
          throw new PhxError('TOO_LARGE', `read result: more than ${RESULT_ROWS_MAX} rows`);
        }
        this.#rows.push(parseTextRow(payload, this.#columnCount));
        return null;
      case 'done':
        throw new PhxError('MYSQL_PROTOCOL', 'read result: a packet after its end');
    }
  }

  #finish(result: QueryResult): QueryResult {
    this.#stage = 'done';
    return result;
  }
}
