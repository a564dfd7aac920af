import { PhxError, reasonOf } from '../base/errors.ts';
import { InvariantError } from '../base/invariant.ts';
import { endIfInterrupted } from './interruption.ts';
import { isVerbose, say } from './output.ts';

/**
 * This is the only place where an error becomes an exit status:
 *   0 success · 1 an operating error (for status: no master) · 2 wrong usage · 70 a bug
 */
const EXIT_ERROR = 1;
const EXIT_USAGE = 2;
const EXIT_BUG = 70;

/** Runs the program. Any error that it throws, at once or later, ends the process. */
export async function exitOnError(run: () => Promise<void>): Promise<void> {
  process.on('uncaughtException', fail);
  process.on('unhandledRejection', fail);
  try {
    await run();
  } catch (error) {
    fail(error);
  }
}

/** Ends a command when its output is written. Connections to nodes that are down would keep the process alive. */
export async function exitWith(status: number): Promise<never> {
  for (const stream of [process.stdout, process.stderr]) {
    if (stream.writableLength > 0) await new Promise((written) => stream.write('', written));
  }
  endIfInterrupted();
  process.exit(status);
}

/** A command that prints until it is stopped has done its job when its reader closes the pipe. */
export function exitWithReader(): void {
  process.stdout.on('error', () => process.exit(0));
}

export function fail(error: unknown): never {
  if (error instanceof PhxError) {
    say(`phxsql: ${error.message}${error.hint === undefined ? '' : `\nhint: ${error.hint}`}`);
    process.exit(EXIT_ERROR);
  }
  if (isCommanderError(error)) process.exit(error.exitCode === 0 ? 0 : EXIT_USAGE); // it printed the error itself
  if (isBrokenPipe(error)) process.exit(EXIT_ERROR); // the reader of our output is gone
  if (isOfTheHost(error)) {
    say(`phxsql: ${reasonOf(error)}`);
    process.exit(EXIT_ERROR);
  }
  const what = error instanceof InvariantError ? 'a broken assumption, please report it' : 'an unexpected error';
  if (!isVerbose()) {
    say(`phxsql: ${what}: ${reasonOf(error)}\nhint: run the command with --verbose to see the stack trace`);
    process.exit(EXIT_BUG);
  }
  const stack = error instanceof Error ? error.stack : reasonOf(error);
  process.stderr.write(`phxsql: ${what}\n${stack ?? ''}\n`);
  if (error instanceof Error && error.cause !== undefined) process.stderr.write(`cause: ${reasonOf(error.cause)}\n`);
  process.exit(EXIT_BUG);
}

/** commander is loaded later, so its errors are recognised by their code and not by their class. */
function isCommanderError(error: unknown): error is { exitCode: number } {
  return (
    error instanceof Error && 'code' in error && String(error.code).startsWith('commander.') && 'exitCode' in error
  );
}

const HOST_ERRORS: ReadonlySet<unknown> = new Set(
  'EACCES EPERM EROFS ENOSPC EDQUOT EIO ENOTDIR EISDIR ELOOP ENAMETOOLONG EMFILE ENFILE ENOMEM'.split(' '),
);

/** A path that cannot be written or a full disk is no bug, wherever it is met. */
function isOfTheHost(error: unknown): boolean {
  return error instanceof Error && 'syscall' in error && 'code' in error && HOST_ERRORS.has(error.code);
}

function isBrokenPipe(error: unknown): boolean {
  return error instanceof Error && 'code' in error && error.code === 'EPIPE';
}
