/** Cuts a stream of SQL text into statements, as the mysql client does. It holds about one statement in memory. */
import { PhxError } from '../../base/errors.ts';
import { commentEnd, findDelimiter, isBlank, type TextMode } from '../../mysql/sql/tokenizer.ts';

/** `sql` has neither the delimiter nor the comments before the statement. `line` is where it begins. */
export type Statement = Readonly<{ sql: Buffer; line: number }>;

export type SplitOptions = Readonly<{
  /** It is asked again for each statement, after the one before has been handled. */
  mode: () => TextMode;
  statementBytesMax: number;
  /** It gets the beginning of each comment between two statements. */
  onComment?: (text: string) => void;
}>;

/** The splitter needs at most this many bytes after a statement or comment to know where that ends. */
const LOOKAHEAD = 64;
const COMMENT_BYTES_MAX = 200;
/** MariaDB's dumps begin with this command for its client, which has no delimiter after it. */
const SANDBOX_COMMAND = /^\/\*!999999\\- [^*]*\*\//;
const NEWLINE = 0x0a;
const DELIMITER_COMMAND = /^delimiter[ \t]+(\S{1,16})[ \t\r]*(?=\n|$)/i;
/** mysqldump writes both comments, or neither. */
const FIRST_COMMENT = /^-- (MySQL|MariaDB) dump \d/;
const LAST_COMMENT = /^-- Dump completed/;
const CUT_SHORT_HINT = 'The dump was cut short, perhaps by a full disk or an error of mysqldump. Dump again.';

type Piece = Readonly<
  { end: number } & ({ kind: 'filler' } | { kind: 'delimiter'; text: string } | { kind: 'statement'; sqlEnd: number })
>;

/** @throws PhxError CONFIG_INVALID if the text is incomplete, TOO_LARGE */
export async function* statementsOf(chunks: AsyncIterable<Buffer>, options: SplitOptions): AsyncGenerator<Statement> {
  let text: Buffer = Buffer.alloc(0);
  let line = 1;
  let delimiter = Buffer.from(';');
  let awaitsLastComment = false;
  const refuseIfOver = (bytes: number, limit: number): void => {
    if (bytes <= limit) return;
    const problem = `The statement in line ${line} is longer than ${options.statementBytesMax} bytes.`;
    throw new PhxError('TOO_LARGE', problem, { hint: 'Raise max_allowed_packet in [mysqld].' });
  };

  function* takeCompletePieces(atEnd: boolean): Generator<Statement> {
    while (text.length > 0) {
      const piece = firstPiece(text, delimiter, options.mode());
      if (piece.end + (atEnd ? 0 : LOOKAHEAD) > text.length) return;
      if (piece.kind === 'delimiter') delimiter = Buffer.from(piece.text, 'latin1');
      else if (piece.kind === 'filler') {
        const comment = text.toString('latin1', 0, Math.min(piece.end, COMMENT_BYTES_MAX));
        options.onComment?.(comment);
        if (FIRST_COMMENT.test(comment)) {
          if (awaitsLastComment) throw lacksLastComment(`The dump that ends before line ${line}`);
          awaitsLastComment = true;
        } else if (LAST_COMMENT.test(comment)) awaitsLastComment = false;
      } else if (piece.sqlEnd > 0) {
        refuseIfOver(piece.sqlEnd, options.statementBytesMax);
        yield { sql: text.subarray(0, piece.sqlEnd), line };
      }
      line += countLines(text.subarray(0, piece.end));
      text = text.subarray(piece.end);
    }
  }

  // An incomplete statement is scanned again only when the text has doubled, so the time stays linear.
  let waiting: Buffer[] = [];
  let waitingBytes = 0;
  for await (const chunk of chunks) {
    waiting.push(chunk);
    waitingBytes += chunk.length;
    if (waitingBytes < text.length) continue;
    text = Buffer.concat([text, ...waiting]);
    [waiting, waitingBytes] = [[], 0];
    yield* takeCompletePieces(false);
    refuseIfOver(text.length, options.statementBytesMax + 2 * LOOKAHEAD);
  }
  text = Buffer.concat([text, ...waiting]);
  yield* takeCompletePieces(true);
  if (text.length > 0) {
    const problem = `The dump ends inside the statement or comment that begins in line ${line}.`;
    throw new PhxError('CONFIG_INVALID', problem, { hint: CUT_SHORT_HINT });
  }
  if (awaitsLastComment) throw lacksLastComment('The dump');
}

const lacksLastComment = (dump: string): PhxError =>
  new PhxError('CONFIG_INVALID', `${dump} lacks its last line, "-- Dump completed".`, { hint: CUT_SHORT_HINT });

/** `end` is Infinity if the text does not hold all of the piece. */
function firstPiece(text: Buffer, delimiter: Buffer, mode: TextMode): Piece {
  let end = 0;
  while (isBlank(text[end])) end += 1;
  if (end === 0) end = commentEnd(text, 0);
  if (end > 0) return { kind: 'filler', end };
  const start = text.toString('latin1', 0, LOOKAHEAD);
  const [sandbox] = SANDBOX_COMMAND.exec(start) ?? [];
  if (sandbox !== undefined) return { kind: 'filler', end: sandbox.length };
  const [command, next = ''] = DELIMITER_COMMAND.exec(start) ?? [];
  if (command !== undefined) return { kind: 'delimiter', text: next, end: command.length };
  const sqlEnd = findDelimiter(text, 0, delimiter, mode);
  return { kind: 'statement', sqlEnd, end: sqlEnd < 0 ? Number.POSITIVE_INFINITY : sqlEnd + delimiter.length };
}

function countLines(text: Buffer): number {
  let count = 0;
  for (let at = text.indexOf(NEWLINE); at >= 0; at = text.indexOf(NEWLINE, at + 1)) count += 1;
  return count;
}
