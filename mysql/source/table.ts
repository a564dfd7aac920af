// Encodes the result sets that the dump port makes itself, in the text protocol and in the binary one.

import { PhxError } from '../../base/errors.ts';
import { encodeLenenc, encodeLenencBytes, u16le, u32le, u64le } from '../lenenc.ts';
import { CHARSET_UTF8MB4, SERVER_STATUS } from '../protocol/capabilities.ts';
import { encodePacket } from '../protocol/packet.ts';
import { encodeEof, encodeErr } from '../protocol/result.ts';

/** A 'number' is a BIGINT UNSIGNED. Drivers convert values by this type. */
export type Column = Readonly<{ name: string; type: 'text' | 'number' }>;
export type TableRow = readonly (string | number)[];

/** The rows come in pieces, so that a long result is never held whole. */
export type Table = Readonly<{
  columns: readonly Column[];
  pieces: Iterable<readonly TableRow[]> | AsyncIterable<readonly TableRow[]>;
}>;

const TYPE_LONGLONG = 0x08;
const TYPE_VAR_STRING = 0xfd;
const CHARSET_BINARY = 63;
const FLAGS_NOT_NULL = 0x01;
const FLAGS_UNSIGNED_NUMBER = FLAGS_NOT_NULL | 0x20 | 0x80 | 0x8000;
const TEXT_BYTES_MAX = 65_535;
const NUMBER_DIGITS_MAX = 20;

/** Frames the packets of one answer. The dump port does not offer DEPRECATE_EOF, so each list ends with an EOF. */
export class TableEncoder {
  readonly #columns: readonly Column[];
  readonly #status: number;
  #sequence = 1;

  /** `status` holds the session's status flags. */
  constructor(columns: readonly Column[], status: number = SERVER_STATUS.AUTOCOMMIT) {
    this.#columns = columns;
    this.#status = status;
  }

  /** The answer to COM_STMT_PREPARE, for a statement without parameters. */
  prepared(statementId: number): Buffer {
    const { length } = this.#columns;
    const ok = Buffer.concat([Buffer.from([0]), u32le(statementId), u16le(length), Buffer.alloc(5)]);
    return this.frame(length === 0 ? [ok] : [ok, ...this.#definitions()]);
  }

  head(): Buffer {
    return this.frame([encodeLenenc(this.#columns.length), ...this.#definitions()]);
  }

  rows(rows: readonly TableRow[], binary: boolean): Buffer {
    return this.frame(rows.map((row) => (binary ? this.#binaryRow(row) : textRow(row))));
  }

  end(): Buffer {
    return this.frame([encodeEof(this.#status)]);
  }

  /** Gives the payloads the next sequence numbers. Each must be shorter than 16 MiB. */
  frame(payloads: readonly Uint8Array[]): Buffer {
    const first = this.#sequence;
    this.#sequence += payloads.length;
    return Buffer.concat(payloads.map((payload, i) => encodePacket(payload, (first + i) & 0xff)));
  }

  #definitions(): Buffer[] {
    return [...this.#columns.map(definitionOf), encodeEof(this.#status)];
  }

  /** 00 | a bitmap of NULL values, which begins at bit 2 | the values */
  #binaryRow(row: TableRow): Buffer {
    const values = row.map((value, i) =>
      this.#columns[i]?.type === 'number' ? u64le(Number(value)) : encodeLenencBytes(String(value)),
    );
    return Buffer.concat([Buffer.alloc(1 + ((row.length + 9) >> 3)), ...values]);
  }
}

/**
 * Sends the table that `make` returns through `write`, which resolves when there is room for more. A PhxError from
 * the table ends the answer with MySQL's error 1220. `binary` is for a prepared statement.
 */
export async function sendTable(
  make: () => Promise<Table>,
  { status, binary = false }: Readonly<{ status?: number; binary?: boolean }>,
  write: (bytes: Buffer) => Promise<void>,
): Promise<void> {
  let encoder = new TableEncoder([]);
  try {
    const { columns, pieces } = await make();
    encoder = new TableEncoder(columns, status);
    await write(encoder.head());
    for await (const rows of pieces) await write(encoder.rows(rows, binary));
    await write(encoder.end());
  } catch (error) {
    if (!(error instanceof PhxError)) throw error;
    const message = `Error when executing command SHOW: ${error.message}`;
    await write(encoder.frame([encodeErr({ errno: 1220, sqlState: 'HY000', message })]));
  }
}

const textRow = (row: TableRow): Buffer => Buffer.concat(row.map((value) => encodeLenencBytes(String(value))));

function definitionOf({ name, type }: Column): Buffer {
  const isNumber = type === 'number';
  return Buffer.concat([
    ...['def', '', '', '', name, ''].map((text) => encodeLenencBytes(text)),
    Buffer.from([0x0c]),
    u16le(isNumber ? CHARSET_BINARY : CHARSET_UTF8MB4),
    u32le(isNumber ? NUMBER_DIGITS_MAX : TEXT_BYTES_MAX),
    Buffer.from([isNumber ? TYPE_LONGLONG : TYPE_VAR_STRING]),
    u16le(isNumber ? FLAGS_UNSIGNED_NUMBER : FLAGS_NOT_NULL),
    Buffer.alloc(3), // decimals, filler
  ]);
}
