/** Reads secrets and passwords from files as people write them: with comments, blank lines and a byte order mark. */
import { PhxError } from '../errors.ts';

/** Decodes UTF-8, or UTF-16 with a byte order mark as Windows PowerShell writes it. The mark is dropped. */
export function decodeText(bytes: Uint8Array): string {
  if (bytes[0] === 0xff && bytes[1] === 0xfe) return new TextDecoder('utf-16le').decode(bytes);
  if (bytes[0] === 0xfe && bytes[1] === 0xff) return new TextDecoder('utf-16be').decode(bytes);
  return new TextDecoder().decode(bytes);
}

export type NumberedLine = Readonly<{ number: number; text: string }>;

/** The lines that are not blank, without the white space around them. */
export function filledLines(text: string): readonly NumberedLine[] {
  return text
    .split(/\r\n|\n|\r/)
    .map((line, i) => ({ number: i + 1, text: line.trim() }))
    .filter((line) => line.text !== '');
}

/**
 * The password in a password file. A line that begins with `#` is a comment, unless it is the only line: a password
 * may begin with `#`. Messages never quote the file.
 *
 * @throws PhxError CONFIG_INVALID
 */
export function parsePassword(text: string, path: string): string {
  const lines = filledLines(text);
  const [first, second] = lines.length === 1 ? lines : lines.filter((line) => !line.text.startsWith('#'));
  if (first === undefined) {
    throw new PhxError('CONFIG_INVALID', `The password file ${path} contains no password.`, {
      hint: 'Put the password on a line of its own. A password that begins with # must be the only line.',
    });
  }
  if (second === undefined) return first.text;
  throw new PhxError(
    'CONFIG_INVALID',
    `The password file ${path} has text on lines ${first.number} and ${second.number}, but may hold only one password.`,
    { hint: 'Remove the other line, or begin it with # to make it a comment.' },
  );
}

/** A password file ends with this line if a container was given MYSQL_ALLOW_EMPTY_PASSWORD. */
export const NO_PASSWORD_LINE = '# Root was created without a password.';

/**
 * The passwords that an account made from this file may have, the likeliest first. Release 0.1.0 took everything but
 * the last line break, so an account that it made may have a byte order mark, a comment or a space in its password.
 */
export function possiblePasswords(bytes: Uint8Array, path: string): readonly string[] {
  const verbatim = new TextDecoder('utf-8', { ignoreBOM: true }).decode(bytes).replace(/\r?\n$/, '');
  if (verbatim.endsWith(`\n${NO_PASSWORD_LINE}`)) return ['', parsePassword(verbatim, path)];
  try {
    return [...new Set([parsePassword(decodeText(bytes), path), verbatim])];
  } catch (error) {
    if (verbatim === '') throw error;
    return [verbatim];
  }
}
