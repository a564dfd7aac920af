/**
 * Splits SQL text into tokens for classify.ts. It knows no grammar. If MySQL could read the text differently, `doubt`
 * says why, and the statement goes to the master. See the manual: 11.1 Literal Values, 11.2 Schema Object Names and
 * 11.7 Comments.
 */
export type Token = Readonly<{ from: number; to: number }> & TokenKind;

type TokenKind = Readonly<
  /** An unquoted keyword, name or number, in upper case. */
  | { kind: 'word'; text: string }
  /** Text in backquotes or double quotes, in upper case. Double quotes make a string or, with ANSI_QUOTES, a name. */
  | { kind: 'quoted'; text: string }
  /** A string in single quotes. */
  | { kind: 'string' }
  /** A user variable: @name. */
  | { kind: 'userVariable' }
  /** @@name or @@scope.name; `text` is the name in upper case, without a scope. */
  | { kind: 'systemVariable'; text: string }
  | { kind: 'sign'; text: string }
>;

export type Lexed = Readonly<{
  tokens: readonly Token[];
  /** The word in the first /*phxsql:...*\/ comment, or ''. */
  hint: string;
  /** Why MySQL could read the text differently, or '' if it cannot. */
  doubt: string;
}>;

/** The settings by which a session reads SQL text. */
export type TextMode = Readonly<{
  /** False under NO_BACKSLASH_ESCAPES. */
  backslashEscapes: boolean;
  /** ANSI_QUOTES: double quotes make a name. */
  ansiQuotes: boolean;
  /**
   * The kind of character_set_client. In 'utf8', bytes above 0x7f are parts of letters. In 'single', they are whole
   * characters, and some are blanks. 'other' is unknown, or has characters with a byte that looks like a quote or a
   * backslash (gbk, sjis, big5).
   */
  charset: 'utf8' | 'single' | 'other';
}>;

export const DEFAULT_TEXT_MODE: TextMode = { backslashEscapes: true, ansiQuotes: false, charset: 'utf8' };

/** The lexer stops after this many tokens. */
export const TOKENS_MAX = 20_000;
/** The doubt in that case. The tokens up to there are certain. */
export const TOO_MANY_TOKENS = `more than ${TOKENS_MAX} tokens`;
/** Longer quoted text cannot be a name that matters here. */
const QUOTED_TEXT_MAX = 256;
const HINT = /^phxsql:([a-z]+)$/;

const NON_ASCII = /[\x80-\xff]/;
const bytesOf = (text: string): ReadonlySet<number> => new Set(Buffer.from(text));
const QUOTE = 0x27;
const DOUBLE_QUOTE = 0x22;
const BACKQUOTE = 0x60;
const BACKSLASH = 0x5c;
const AT = 0x40;
const SLASH = 0x2f;
const STAR = 0x2a;
const HASH = 0x23;
const MINUS = 0x2d;
const PLUS = 0x2b;
const BANG = 0x21;
const DOLLAR = 0x24;
const DOT = 0x2e;
const NEWLINE = 0x0a;
const SPACES = bytesOf(' \t\n\r\v\f');

const WORD = new Uint8Array(256);
for (const byte of Buffer.from('0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZ_$abcdefghijklmnopqrstuvwxyz')) WORD[byte] = 1;
for (let byte = 0x80; byte < 0x100; byte += 1) WORD[byte] = 1;

/** Never throws. */
export function lex(sql: Buffer, mode: TextMode): Lexed {
  const tokens: Token[] = [];
  const end = sql.length;
  let at = 0;
  let hint = '';
  let doubt = '';
  /** True inside an executable comment, whose text is read like any other. */
  let executable = false;
  const doubtful = (why: string): void => {
    if (doubt === '') doubt = why;
  };
  const wordEnd = (from: number): number => {
    let to = from;
    while (to < end && WORD[sql[to]!] === 1) to += 1;
    return to;
  };
  const upper = (from: number, to: number): string => {
    const text = sql.toString('latin1', from, to);
    // Only ASCII words can be keywords. Converting others would turn ß into SS.
    return NON_ASCII.test(text) ? text : text.toUpperCase();
  };

  /** The index after the quote that closes the one at `from`, or the end of the text if none does. */
  const quotedEnd = (from: number, quote: number): number => {
    const escapes = mode.backslashEscapes && (quote === QUOTE || (quote === DOUBLE_QUOTE && !mode.ansiQuotes));
    let to = from + 1;
    while (to < end) {
      const byte = sql[to]!;
      if (byte === BACKSLASH && escapes) {
        to += 2;
      } else if (byte === quote) {
        if (sql[to + 1] !== quote) return to + 1;
        to += 2;
      } else {
        to += 1;
      }
    }
    doubtful('a quote without an end');
    return end;
  };

  if (mode.charset === 'other' && sql.some((byte) => byte >= 0x80)) doubtful('characters of an uncommon character set');
  while (at < end) {
    const byte = sql[at]!;
    if (tokens.length > TOKENS_MAX) {
      doubtful(TOO_MANY_TOKENS);
      break;
    }
    if (SPACES.has(byte)) {
      at += 1;
    } else if (WORD[byte] === 1) {
      const to = wordEnd(at);
      // $$...$$ quotes the body of a routine in another language.
      if (byte === DOLLAR) doubtful('a dollar sign');
      const text = upper(at, to);
      if (mode.charset !== 'utf8' && NON_ASCII.test(text)) doubtful('letters that may be blanks');
      if (hidesWord(text, sql[at - 1], tokens)) doubtful('letters behind a number');
      tokens.push({ kind: 'word', text, from: at, to });
      at = to;
    } else if (byte === QUOTE) {
      const to = quotedEnd(at, QUOTE);
      tokens.push({ kind: 'string', from: at, to });
      at = to;
    } else if (byte === DOUBLE_QUOTE || byte === BACKQUOTE) {
      const to = quotedEnd(at, byte);
      const long = to - at > QUOTED_TEXT_MAX;
      tokens.push({ kind: 'quoted', text: long ? '' : upper(at + 1, to - 1), from: at, to });
      at = to;
    } else if (byte === AT && sql[at + 1] === AT) {
      let from = at + 2;
      if (sql[from] === BACKQUOTE) {
        doubtful('a quoted system variable');
        at = quotedEnd(from, BACKQUOTE);
        continue;
      }
      let to = wordEnd(from);
      if (sql[to] === DOT && /^(SESSION|GLOBAL|LOCAL|PERSIST|PERSIST_ONLY)$/.test(upper(from, to))) {
        from = to + 1;
        to = wordEnd(from);
      }
      tokens.push({ kind: 'systemVariable', text: upper(from, to), from: at, to });
      at = to;
    } else if (byte === AT) {
      const from = at;
      const next = sql[at + 1];
      if (next === QUOTE || next === DOUBLE_QUOTE || next === BACKQUOTE) at = quotedEnd(at + 1, next);
      else {
        at = wordEnd(at + 1);
        // @a.b is one name.
        while (sql[at] === DOT) at = wordEnd(at + 1);
      }
      tokens.push({ kind: 'userVariable', from, to: at });
    } else if (byte === HASH || (byte === MINUS && sql[at + 1] === MINUS && endsDash(sql[at + 2]))) {
      const to = sql.indexOf(NEWLINE, at);
      at = to < 0 ? end : to + 1;
    } else if (byte === SLASH && sql[at + 1] === STAR) {
      if (sql[at + 2] === BANG) {
        executable = true;
        doubtful('an executable comment');
        at += 3;
        while (at < end && sql[at]! >= 0x30 && sql[at]! <= 0x39) at += 1;
      } else {
        const to = sql.indexOf('*/', at + 2, 'latin1');
        if (to < 0) doubtful('a comment without an end');
        if (hint === '') hint = HINT.exec(sql.toString('latin1', at + 2, to < 0 ? end : to).trim())?.[1] ?? '';
        at = to < 0 ? end : to + 2;
      }
    } else if (executable && byte === STAR && sql[at + 1] === SLASH) {
      executable = false;
      at += 2;
    } else {
      if (byte < 0x20) doubtful('a control character');
      tokens.push({ kind: 'sign', text: String.fromCharCode(byte), from: at, to: at + 1 });
      at += 1;
    }
  }
  return { tokens, hint, doubt };
}

/**
 * Whether a word hides a keyword: MySQL reads 1.5FROM, 1e5FROM and 1e+5FROM as a number and FROM. 5FROM is one name. So
 * is t.5FROM, which this does not tell apart from a number. `before` is the byte before the word.
 */
function hidesWord(word: string, before: number | undefined, tokens: readonly Token[]): boolean {
  if (!/^\d/.test(word)) return false;
  if (/^\d+E\d+\D/.test(word)) return true;
  if (!/^\d+\D/.test(word) || /^\d+E\d*$/.test(word)) return false;
  if (before === DOT) return true;
  const exponent = tokens.at(-2);
  return (before === PLUS || before === MINUS) && exponent?.kind === 'word' && /^\d+E$/.test(exponent.text);
}

/** `--` begins a comment only before a blank, a control character, or the end. */
function endsDash(byte: number | undefined): boolean {
  return byte === undefined || byte <= 0x20 || byte === 0x7f;
}

export const isSign = (token: Token | undefined, text: string): boolean =>
  token?.kind === 'sign' && token.text === text;

export const isWord = (token: Token | undefined, ...texts: readonly string[]): boolean =>
  token?.kind === 'word' && texts.includes(token.text);

/** A token as it was written, read as UTF-8 and without its quotes. Backslashes stay as they are. */
export function textOf(sql: Buffer, token: Token): string {
  if (token.kind !== 'quoted' && token.kind !== 'string') return sql.toString('utf8', token.from, token.to);
  const quote = String.fromCharCode(sql[token.from]!);
  return sql.toString('utf8', token.from + 1, token.to - 1).replaceAll(quote + quote, quote);
}
