/** Knows the character set of a session, which a query event names by the id of a collation. */

/**
 * The ids of the collations of each encoding that Node can decode. Anything else is read as UTF-8, which is right for
 * names in ASCII, because no other client character set of MySQL uses those bytes inside a longer character.
 */
const COLLATIONS: Readonly<Record<string, readonly number[]>> = {
  big5: [1, 84],
  'euc-jp': [12, 91, 97, 98],
  'euc-kr': [19, 85],
  gb18030: [24, 28, 86, 87, 248, 249, 250],
  ibm866: [36, 68],
  'iso-8859-2': [2, 9, 21, 27, 77],
  'iso-8859-7': [25, 70],
  'iso-8859-8': [16, 71],
  'iso-8859-9': [30, 78],
  'iso-8859-13': [20, 41, 42, 79],
  'koi8-r': [7, 74],
  'koi8-u': [22, 75],
  macintosh: [39, 53],
  shift_jis: [13, 88, 95, 96],
  'windows-874': [18, 89],
  'windows-1250': [26, 34, 44, 66, 99],
  'windows-1251': [14, 23, 50, 51, 52],
  'windows-1252': [5, 8, 15, 31, 47, 48, 49, 94],
  'windows-1256': [57, 67],
  'windows-1257': [29, 58, 59],
};

/** MySQL's names for the encodings that the tokenizer has to know of. */
const TOKENIZER_NAMES: Readonly<Record<string, string>> = { big5: 'big5', gb18030: 'gb18030', shift_jis: 'sjis' };

export const encodingOf = (collation: number): string | undefined =>
  Object.keys(COLLATIONS).find((each) => COLLATIONS[each]?.includes(collation));

export const tokenizerCharset = (collation: number): string => TOKENIZER_NAMES[encodingOf(collation) ?? ''] ?? 'latin1';

/** Tells whether this is a collation of utf8mb3 or utf8mb4. */
export const isUtf8Collation = (id: number): boolean =>
  [33, 45, 46, 76, 83].includes(id) || (id >= 192 && id <= 247) || id >= 255;

export function decoded(bytes: Buffer, collation: number): string {
  const encoding = encodingOf(collation);
  if (encoding === undefined) return bytes.toString();
  try {
    // Without `stream`, some releases of Node read windows-1252 as ISO 8859-1.
    return new TextDecoder(encoding).decode(bytes, { stream: true });
  } catch {
    return bytes.toString(); // This Node was built without that encoding.
  }
}
