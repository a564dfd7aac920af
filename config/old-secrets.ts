/**
 * Release 0.1.0 read secret and password files verbatim, comments and stray spaces included. A node whose data comes
 * from that release keeps working with such files, and warns about them. A mark in its directory ends that.
 */
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { writeAtomically } from '../base/system/durable-file.ts';
import { possiblePasswords } from '../base/text/secret-text.ts';
import { commentsOnceSecret, readPasswords, secretLines } from './secret-file.ts';

const markOf = (dataDir: string): string => join(dataDir, 'run', 'secrets-without-comments');

/**
 * Whether the node's cluster may have been created from files that were read verbatim. Every command asks this, so it
 * looks at the store, whose disk may hang, only if there is no mark.
 */
export const mayHaveOldSecrets = (dataDir: string): boolean =>
  !existsSync(markOf(dataDir)) && existsSync(join(dataDir, 'store'));

/** Called before a node starts that is new or has clean files. From then on it never takes a comment for a secret. */
export function markSecretsAsClean(dataDir: string): void {
  if (!existsSync(markOf(dataDir))) writeAtomically(markOf(dataDir), '', 'durable');
}

/** Returns the warnings for a node that may have old secrets. No warning quotes the content of a file. */
export function oldSecretWarnings(secretText: string, secretFile: string, passwordFile: string): readonly string[] {
  const warnings: string[] = [];
  const [comment] = commentsOnceSecret(secretText);
  if (comment !== undefined) {
    const remedy =
      secretLines(secretText).length === 0
        ? 'The file has no other secret. Add one on every node, and restart the nodes together.'
        : 'When every node is upgraded and healthy, give binlog clients the password from `phxsql account replica show`, ' +
          'delete the comments on every node, and restart the nodes one by one.';
    warnings.push(
      `Line ${comment.number} of ${secretFile} is a comment, but an earlier release took it for a secret, so it is still accepted. ${remedy}`,
    );
  }
  if (isAmbiguous(passwordFile)) {
    warnings.push(
      `${passwordFile} has a comment, a byte order mark or white space around the password. An earlier release made ` +
        "these part of root's password. Run `phxsql account admin set` to give root a clean one.",
    );
  }
  return warnings;
}

/** The password that root was given from this file, for a command that can try only one. `dataDirs`: of local nodes. */
export function readRootPassword(file: string, dataDirs: Iterable<string>): string {
  const [clean = '', verbatim = clean] = readPasswords(file);
  return [...dataDirs].some(mayHaveOldSecrets) ? verbatim : clean;
}

function isAmbiguous(passwordFile: string): boolean {
  try {
    return possiblePasswords(readFileSync(passwordFile), passwordFile).length > 1;
  } catch {
    return false; // `config check` reports a file that is missing or empty.
  }
}
