/** Reads the files that hold the cluster's secret, tokens and passwords, and makes new passwords. */

import { randomBytes } from 'node:crypto';
import { statSync } from 'node:fs';
import { PhxError } from '../base/errors.ts';
import { readBytes, readText, unreadable } from '../base/system/text-file.ts';
import { filledLines, type NumberedLine, possiblePasswords } from '../base/text/secret-text.ts';
import { shellWord } from '../base/text/wording.ts';
import type { Security } from '../base/topology.ts';

/** A shorter secret could be guessed. `openssl rand -hex 32` prints 64 characters. */
export const SECRET_LENGTH_MIN = 32;

/** 144 bits, in letters, digits, - and _. */
export function newPassword(): string {
  const password = randomBytes(18).toString('base64url');
  // The usual policy of validate_password asks for one character of each kind.
  return [/[a-z]/, /[A-Z]/, /\d/, /[-_]/].every((kind) => kind.test(password)) ? password : newPassword();
}

type Secrets = Pick<Security, 'clusterSecret' | 'otherSecrets'>;

/** The text of a file that only its owner may read. @throws PhxError CONFIG_INVALID if others may read it */
export function readSecret(path: string): string {
  requirePrivate(path);
  return readText(path);
}

/** The passwords to try for an account that was made from this file. @throws PhxError CONFIG_INVALID */
export function readPasswords(path: string): readonly string[] {
  requirePrivate(path);
  return possiblePasswords(readBytes(path), path);
}

function requirePrivate(path: string): void {
  let mode: number;
  try {
    mode = statSync(path).mode & 0o777;
  } catch (error) {
    throw unreadable(path, error);
  }
  if ((mode & 0o077) !== 0) {
    throw new PhxError('CONFIG_INVALID', `${path} is secret, but its mode 0${mode.toString(8)} lets others read it.`, {
      hint: `chmod 600 ${shellWord(path)}`,
    });
  }
}

/**
 * The first line that is not a comment is the secret. Further lines are accepted as well, which `phxsql secret rotate`
 * uses while it replaces the secret.
 *
 * Release 0.1.0 took long comments for secrets. With `acceptComments` they stay accepted, behind the real secret. Such
 * a node talks to one that still presents the comment, exactly as in the middle of a rotation.
 */
export function parseSecret(text: string, path: string, acceptComments = false): Secrets {
  const secrets = [...secretLines(text), ...(acceptComments ? commentsOnceSecret(text) : [])];
  const hint = 'Copy the same file to every node. `openssl rand -hex 32` prints a good secret.';
  const short = secrets.find((line) => line.text.length < SECRET_LENGTH_MIN);
  if (short !== undefined) {
    const what = `has ${short.text.length} characters, at least ${SECRET_LENGTH_MIN} needed`;
    throw new PhxError('CONFIG_INVALID', `The secret on line ${short.number} of ${path} ${what}.`, { hint });
  }
  const [clusterSecret, ...otherSecrets] = secrets.map((line) => line.text);
  if (clusterSecret === undefined) {
    const what = `contains no secret (0 characters, at least ${SECRET_LENGTH_MIN} needed)`;
    throw new PhxError('CONFIG_INVALID', `${path} ${what}.`, { hint });
  }
  return otherSecrets.length === 0 ? { clusterSecret } : { clusterSecret, otherSecrets };
}

export const secretLines = (text: string): readonly NumberedLine[] =>
  filledLines(text).filter((line) => !isComment(line));

/** A generated secret may begin with `#`, but it is long, has no spaces and is more than a row of punctuation. */
function isComment({ text }: NumberedLine): boolean {
  return text.startsWith('#') && (text.length < SECRET_LENGTH_MIN || /\s/.test(text) || !/[a-z0-9]/i.test(text));
}

/** The comments that release 0.1.0 took for secrets. It refused a file with a short line or a blank first line. */
export function commentsOnceSecret(text: string): readonly NumberedLine[] {
  const lines = filledLines(text);
  const accepted = lines[0]?.number === 1 && lines.every((line) => line.text.length >= SECRET_LENGTH_MIN);
  return accepted ? lines.filter(isComment) : [];
}

/** A secret with a `#` in it may be a mistake for a comment. No warning quotes the file. */
export function secretWarnings(text: string, path: string): readonly string[] {
  return secretLines(text)
    .filter((line) => /\s#/.test(line.text))
    .map(
      ({ number }) =>
        `All of line ${number} of ${path} is the secret, including the text after #. A comment needs a line of its own.`,
    );
}
