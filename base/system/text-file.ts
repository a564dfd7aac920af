// Reads a text file that an operator has written, and says in words why that fails.

import { readFileSync } from 'node:fs';
import { PhxError, reasonOf } from '../errors.ts';
import { decodeText } from '../text/secret-text.ts';

export const readText = (path: string): string => decodeText(readBytes(path));

export function readBytes(path: string): Uint8Array {
  try {
    return readFileSync(path);
  } catch (error) {
    throw unreadable(path, error);
  }
}

const FILE_ERRORS: Readonly<Record<string, string>> = {
  ENOENT: 'it does not exist',
  ENOTDIR: 'it does not exist',
  EACCES: 'permission denied',
  EISDIR: 'it is a directory',
};

/** Why a file operation failed, in words. */
export const fileErrorText = (error: unknown): string =>
  FILE_ERRORS[(error as NodeJS.ErrnoException).code ?? ''] ?? reasonOf(error);

export function unreadable(path: string, error: unknown): PhxError {
  return new PhxError('CONFIG_INVALID', `Cannot read ${path}: ${fileErrorText(error)}.`, { cause: error });
}
