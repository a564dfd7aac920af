/**
 * The SQL expression that hashes a row.
 *
 * Each column becomes a short text: a number or a time as MySQL prints it, a short string with its length, the SHA-256
 * of anything else, or 'N' for NULL. CONCAT and CAST return NULL if their result exceeds max_allowed_packet, which a
 * session cannot raise. So the texts are joined and hashed in groups that fit the smallest value of that setting.
 */

const PACKET_BYTES_MIN = 1024;
/** This holds a digest or the longest DECIMAL, and a comma. */
const SHORT_BYTES = 68;
/** A longer string gets a digest of its own. */
const STRING_BYTES_MAX = 160;

/** MySQL prints these types with all their digits. */
const PRINTED: ReadonlySet<string> = new Set([
  ...['tinyint', 'smallint', 'mediumint', 'int', 'bigint', 'decimal'],
  ...['year', 'date', 'time', 'datetime', 'timestamp'],
]);
const STRINGS: ReadonlySet<string> = new Set(['char', 'varchar', 'binary', 'varbinary']);

/** An expression, and the most bytes that it adds to a group. */
type Part = Readonly<{ sql: string; bytes: number }>;

/**
 * Returns an expression for the SHA-256 of the values, in hex. `type` is as in DATA_TYPE of information_schema. The
 * expression is NULL if MySQL could not read a value completely.
 */
export function rowHash(values: readonly Readonly<{ sql: string; type: string }>[]): string {
  const parts = values.map(({ sql, type }) => {
    const text = textOf(sql, type);
    return { ...text, sql: `IF(${sql} IS NULL, 'N', ${text.sql})` };
  });
  return digestOfAll(parts);
}

const digest = (sql: string): string => `SHA2(${sql}, 256)`;
const short = (sql: string): Part => ({ sql, bytes: SHORT_BYTES });

function textOf(value: string, type: string): Part {
  if (PRINTED.has(type)) return short(value);
  if (STRINGS.has(type)) {
    const whole = `CONCAT(LENGTH(${value}), ':', CAST(${value} AS BINARY))`;
    const sql = `IF(LENGTH(${value}) > ${STRING_BYTES_MAX}, ${digest(value)}, ${whole})`;
    return { sql, bytes: `${STRING_BYTES_MAX}:,`.length + STRING_BYTES_MAX };
  }
  switch (type) {
    case 'float':
    case 'double':
      // Outside JSON, MySQL prints only six digits of a FLOAT, and may cut the last digits of a DOUBLE.
      return short(`CAST(CAST(${value} AS JSON) AS BINARY)`);
    case 'bit':
      return short(`HEX(${value})`);
    case 'enum':
    case 'set':
      // A member may be the empty string, which is also how an invalid ENUM and an empty SET are printed.
      return { sql: `CONCAT(CAST(${value} AS UNSIGNED), ':', ${digest(value)})`, bytes: 2 * SHORT_BYTES };
    case 'json':
      // MySQL prints a document that exceeds max_allowed_packet as the empty string, and no function returns its bytes.
      // NULLIF would print the document twice.
      return short(`HEX(UNHEX(REPLACE(${digest(value)}, ${digest(`''`)}, 'not hex')))`);
    default:
      return short(digest(value));
  }
}

function digestOfAll(parts: readonly Part[]): string {
  const groups: string[][] = [];
  let room = 0;
  for (const { sql, bytes } of parts) {
    if (bytes > room) {
      groups.push([]);
      room = PACKET_BYTES_MIN;
    }
    groups.at(-1)?.push(sql);
    room -= bytes;
  }
  const digests = groups.map((group) => digest(`CONCAT(${group.join(`, ',', `)})`));
  return digests.length > 1 ? digestOfAll(digests.map(short)) : (digests[0] ?? digest(`''`));
}
