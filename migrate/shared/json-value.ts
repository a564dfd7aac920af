/**
 * Carries a JSON document with the types of its values. Its text alone would turn a decimal into a double, and a date
 * or a blob into a string. MySQL's JSON parser also gets the last digit of some doubles wrong.
 *
 * SQL cannot read the stored form. So the reader selects the types beside the text, and the writer builds the document
 * with JSON_OBJECT and JSON_ARRAY. Only a TIMESTAMP changes its type: it becomes a DATETIME, which is equal to it.
 */
import { PhxError } from '../../base/errors.ts';
import { sqlText } from '../../mysqld/sql-text.ts';

/** The text of these types is enough. */
const PLAIN_TYPES = "'OBJECT', 'ARRAY', 'STRING', 'BOOLEAN', 'NULL'";
const ONLY_PLAIN_TYPES = '[null, null, null]';
/** MySQL prints a binary value with the code of the column type that it came from. */
const BINARY_VALUE = /^base64:type(\d+):(.*)$/s;
const [VARBINARY, BIT, BINARY] = ['15', '16', '254'];
const BLOBS: Readonly<Record<string, string>> = { 249: 'TINYBLOB', 250: 'MEDIUMBLOB', 251: 'LONGBLOB', 252: 'BLOB' };

/** The types by the position in which a path finds their values, beginning with 1. */
type Found = Readonly<Record<number, string>> | null;
type Types = readonly [root: string | null, elements: Found, members: Found];

/** A number keeps its digits in a Buffer, which JSON.parse never returns otherwise. */
const keepDigits = (_key: string, value: unknown, context?: Readonly<{ source: string }>): unknown =>
  typeof value === 'number' ? Buffer.from(context?.source ?? '') : value;

/** Returns the expression that selects `types` for jsonSql. `column` must be qualified with its table. */
export function jsonTypesOf(column: string): string {
  // The parser takes an integer of more than 32 bits for an unsigned one. It is exact for a double of up to 15 digits.
  const needsType = (value: string): string => `CASE JSON_TYPE(${value})
    WHEN 'INTEGER' THEN LENGTH(${value}) > 9
    WHEN 'DOUBLE' THEN LENGTH(${value}) > 16 OR LOCATE('e', ${value})
    ELSE JSON_TYPE(${value}) NOT IN (${PLAIN_TYPES}) END`;
  const found = (path: string): string => `(SELECT JSON_OBJECTAGG(n, JSON_TYPE(v))
    FROM JSON_TABLE(${column}, '${path}' COLUMNS (n FOR ORDINALITY, v JSON PATH '$')) AS found WHERE ${needsType('v')})`;
  return `JSON_ARRAY(IF(${needsType(column)}, JSON_TYPE(${column}), NULL), ${found('$**[*]')}, ${found('$**.*')})`;
}

/** Returns an expression for the document. Each character is one byte. @throws PhxError MYSQL_UNSUITABLE */
export function jsonSql(text: string, types: string): string {
  if (types === ONLY_PLAIN_TYPES) return sqlText(text);
  const [root, elements, members]: Types = JSON.parse(types);
  let [nextElement, nextMember] = [1, 1];
  // A path finds all values of a container before those of the containers in it.
  const build = (value: unknown, type?: string): string => {
    if (type !== undefined) return typedSql(String(value), type);
    if (typeof value === 'string') return sqlText(value);
    if (Buffer.isBuffer(value)) return value.includes('.') ? `${value}e0` : String(value);
    if (typeof value !== 'object' || value === null) return String(value);
    if (Array.isArray(value)) {
      const first = nextElement;
      nextElement += value.length;
      return `JSON_ARRAY(${value.map((each, i) => build(each, elements?.[first + i])).join()})`;
    }
    // This is MySQL's order of keys. JavaScript has moved those that look like numbers to the front.
    const entries = Object.entries(value).sort(([a], [b]) => a.length - b.length || (a < b ? -1 : 1));
    const first = nextMember;
    nextMember += entries.length;
    return `JSON_OBJECT(${entries.map(([key, each], i) => `${sqlText(key)},${build(each, members?.[first + i])}`).join()})`;
  };
  const document: unknown = JSON.parse(text, keepDigits);
  return root === null ? build(document) : `CAST(${build(document, root)} AS JSON)`;
}

function typedSql(text: string, type: string): string {
  switch (type) {
    case 'INTEGER':
      return `CAST(${text} AS SIGNED)`;
    case 'UNSIGNED INTEGER':
      return `CAST(${text} AS UNSIGNED)`;
    case 'DOUBLE':
      return text.includes('e') ? text : `${text}e0`;
    case 'DECIMAL':
      return text.includes('.') ? text : `${text}.`;
    case 'DATE':
    case 'TIME':
      return `${type}${sqlText(text)}`;
    case 'DATETIME':
    case 'TIMESTAMP':
      return `TIMESTAMP${sqlText(text)}`;
    default:
      return binarySql(text, type);
  }
}

/** Two binary values are equal only if they came from the same column type, and CAST knows only one of those. */
function binarySql(text: string, type: string): string {
  const [, code = '', base64 = ''] = BINARY_VALUE.exec(text) ?? [];
  const bytes = Buffer.from(base64, 'base64');
  const literal = `x'${bytes.toString('hex')}'`;
  const fromColumn = (columnType: string, value: string): string =>
    `(SELECT CAST(v AS JSON) FROM JSON_TABLE(JSON_ARRAY(${value}), '$[0]' COLUMNS (v ${columnType} PATH '$' ERROR ON ERROR)) AS t)`;
  if (code === VARBINARY) return literal;
  if (code === BIT) return fromColumn(`BIT(${8 * bytes.length})`, `CAST(${literal} AS UNSIGNED)`);
  const columnType = code === BINARY ? `BINARY(${bytes.length})` : BLOBS[code];
  if (columnType !== undefined) return fromColumn(columnType, literal);
  throw new PhxError('MYSQL_UNSUITABLE', `A JSON document holds a value that SQL cannot write (${type} ${code}).`);
}
