/** Writes text in the character set of a session. */
import iconv from 'iconv-lite';
import { encodingOf } from '../client-charsets.ts';

/** These collations belong to the console code pages of Windows, which Node cannot decode. */
const CODE_PAGES: Readonly<Record<number, string>> = { 4: 'cp850', 80: 'cp850', 40: 'cp852', 81: 'cp852' };

/** Returns null if the character set is not known, or lacks one of the characters. */
export function encoded(text: string, collation: number): Buffer | null {
  const encoding = CODE_PAGES[collation] ?? encodingOf(collation);
  if (encoding === undefined) return null;
  const codes: Buffer[] = [];
  for (const char of text) {
    // MySQL's latin1 maps the five bytes that windows-1252 leaves out to the control characters of the same number.
    const code = char < '\xa0' ? Buffer.from(char, 'latin1') : iconv.encode(char, encoding);
    if (char !== '?' && code.includes('?')) return null;
    codes.push(code);
  }
  return Buffer.concat(codes);
}
