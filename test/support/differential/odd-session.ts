// A session with a drawn character set and sql_mode, which draws its names and values from all of Unicode.

import type { Connection, RowDataPacket } from 'mysql2/promise';
import { Prng } from '../../../base/prng.ts';
import { keepSendingBytes } from '../../../migrate/shared/byte-session.ts';
import { TEST_ROOT_PASSWORD } from '../evidence/node-logs.ts';
import { createConnection } from '../mysql-client.ts';

/** What the session declares, and what it really sends. The `mysql` client declares latin1 if it has no locale. */
export const CHARSETS: readonly (readonly [declared: string, sent?: string])[] = [
  ...([['latin1'], ['latin1', 'utf8mb4'], ['utf8mb4'], ['cp932'], ['cp1251'], ['gbk'], ['utf8mb3']] as const),
  ...([['big5'], ['euckr'], ['sjis'], ['latin2'], ['koi8r'], ['greek'], ['cp1250'], ['gb2312'], ['cp850']] as const),
];
const MODES =
  `NO_BACKSLASH_ESCAPES ANSI_QUOTES ANSI TRADITIONAL PAD_CHAR_TO_FULL_LENGTH HIGH_NOT_PRECEDENCE IGNORE_SPACE
  PIPES_AS_CONCAT REAL_AS_FLOAT NO_AUTO_VALUE_ON_ZERO TIME_TRUNCATE_FRACTIONAL`.split(/\s+/);
const IDEOGRAPHS = [0x4e00, 0x9fa5];
/** The narrow ranges give each character set some letters. */
const RANGES = [[0xa1, 0x17f], [0x391, 0x45f], IDEOGRAPHS, [0x80, 0xd7ff], [0xe000, 0x10ffff], [0x1f300, 0x1f64f]];
const SIGNS = [...'\'"`\\\n%_();#'];

/** In all its texts, one character stands for one byte. */
export class OddSession implements Disposable {
  readonly random: Prng;
  readonly settings: string;
  readonly #connection: Connection;
  readonly #charset: string;
  #letters: string[] = [];
  /** The letters beyond U+FFFF, which no name may have. */
  #wideLetters: string[] = [];
  #count = 0;

  private constructor(connection: Connection, seed: number) {
    const random = new Prng(seed);
    const [declared, sent = declared] = CHARSETS[seed % CHARSETS.length]!;
    this.random = random;
    this.#connection = connection;
    this.#charset = sent;
    this.settings = `SET NAMES ${declared}, sql_mode = '${MODES.filter(() => random.chance(1, 3))}',
      sql_quote_show_create = ${random.pick([1, 1, 0])}, time_zone = '${random.pick(['+00:00', '+09:30'])}'`;
  }

  static async open(port: number, seed: number): Promise<OddSession> {
    const login = { host: '127.0.0.1', port, user: 'root', password: TEST_ROOT_PASSWORD };
    // With session tracking, the driver would follow SET NAMES and convert our bytes.
    const session = new OddSession(
      await createConnection({ ...login, charset: 'BINARY', flags: ['-SESSION_TRACK'] }),
      seed,
    );
    keepSendingBytes(session.#connection);
    await session.run('SET NAMES utf8mb4');
    await session.#drawLetters();
    await session.run(session.settings);
    return session;
  }

  /** The server encodes the letters, so the test does not share the product's idea of a character set. */
  async #drawLetters(): Promise<void> {
    // MySQL has unusual codes for some foreign letters in these character sets (mysql/REPLICATION-FAULTS.md).
    const ranges = ['big5', 'sjis', 'cp932'].includes(this.#charset) ? [IDEOGRAPHS] : RANGES;
    const points = ranges.flatMap(([from, to]) =>
      Array.from({ length: 30 }, () => from! + this.random.below(to! - from!)),
    );
    const [rows] = await this.#connection.query<RowDataPacket[]>(
      `SELECT n, HEX(CONVERT(CHAR(n USING utf32) USING ${this.#charset})) AS code
       FROM JSON_TABLE(JSON_ARRAY(${points}), '$[*]' COLUMNS (n INT PATH '$')) AS points`,
    );
    for (const { n, code } of rows) {
      const letter = Buffer.from(String(code), 'hex').toString('latin1');
      if (letter >= '\x80') (Number(n) > 0xffff ? this.#wideLetters : this.#letters).push(letter);
    }
  }

  async run(...statements: readonly string[]): Promise<void> {
    for (const sql of statements) {
      await this.#connection.query(sql).catch((error) => {
        throw new Error(`${error.message}, in ${JSON.stringify(sql)} after ${this.settings}`);
      });
    }
  }

  /** No two results are equal in any collation. */
  #draw(letters: readonly string[], signs: readonly string[]): string[] {
    const { random } = this;
    this.#count += 1;
    const drawn = () => random.pick(signs.length > 0 && random.chance(1, 2) ? signs : letters);
    return [random.pick(letters), drawn(), drawn(), `n${this.#count}`];
  }

  name(prefix = '', signs = SIGNS): string {
    return `\`${prefix}${this.#draw(this.#letters, signs)
      .map((each) => (each === '`' ? '``' : each))
      .join('')}\``;
  }

  /** A literal without letters beyond U+FFFF, for the places where MySQL drops them. */
  narrowText(signs = SIGNS): string {
    return this.#quoted(this.#draw(this.#letters, signs));
  }

  text(): string {
    return this.#quoted(this.#draw([...this.#letters, ...this.#wideLetters], SIGNS));
  }

  #quoted(letters: readonly string[]): string {
    const doubled = this.settings.includes('NO_BACKSLASH_ESCAPES') ? ["'"] : ["'", '\\'];
    return `'${letters.map((each) => (doubled.includes(each) ? each + each : each)).join('')}'`;
  }

  [Symbol.dispose](): void {
    this.#connection.destroy();
  }
}
