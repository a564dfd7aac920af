// Finds digits, and ASCII letters of either case, in SQL text, without making a string of it.

const LOWER_CASE_BIT = 0x20;
const ZERO = 0x30;
const NINE = 0x39;

export function areDigits(sql: Buffer, from: number, to: number): boolean {
  for (let at = from; at < to; at += 1) if ((sql[at] as number) < ZERO || (sql[at] as number) > NINE) return false;
  return true;
}

/** `letters` must be in upper case. */
export function hasLettersAt(sql: Buffer, at: number, letters: string): boolean {
  if (at < 0 || at + letters.length > sql.length) return false;
  for (let i = 0; i < letters.length; i += 1)
    if (((sql[at + i] as number) & ~LOWER_CASE_BIT) !== letters.charCodeAt(i)) return false;
  return true;
}

/** Returns a test for whether a text holds these upper-case letters anywhere, in either case. */
export function searchFor(letters: string): (sql: Buffer) => boolean {
  // This is Horspool's algorithm: the byte under the last letter says how far the search may move on.
  const last = letters.length - 1;
  const steps = new Uint8Array(256).fill(letters.length);
  for (let i = 0; i < last; i += 1) steps[letters.charCodeAt(i)] = last - i;
  return (sql) => {
    for (let at = last; at < sql.length; at += steps[(sql[at] as number) & ~LOWER_CASE_BIT] as number)
      if (hasLettersAt(sql, at - last, letters)) return true;
    return false;
  };
}
