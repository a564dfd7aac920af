/** A target is the place that holds backups and the log archive: a directory, or a prefix in an S3 bucket. */
import { PhxError } from '../../base/errors.ts';

/** `name` is relative to the target, and its folders are separated by slashes. */
export type StoredObject = Readonly<{ name: string; bytes: number; modifiedMs: number }>;

export type Bytes = Uint8Array | AsyncIterable<Uint8Array>;

/** Every method throws a PhxError that names the file. Its code is UNAVAILABLE if the target itself fails. */
export type Target = Readonly<{
  /** The target as it is shown in messages. */
  url: string;
  /** The object appears whole or not at all, replaces one of the same name, and is durable when this resolves. */
  put(name: string, body: Bytes, signal?: AbortSignal): Promise<void>;
  /** Iterating throws a MissingObjectError if there is no such object. */
  get(name: string, signal?: AbortSignal): AsyncIterable<Buffer>;
  /** Lists the objects whose names begin with `prefix`, sorted by name. */
  list(prefix: string, signal?: AbortSignal): Promise<readonly StoredObject[]>;
  /** Lists them if there are no more than one request returns, and otherwise returns null. */
  listFew(prefix: string, signal?: AbortSignal): Promise<readonly StoredObject[] | null>;
  /** Returns the sorted names of the folders directly in `folder`, which ends with a slash. They may be empty. */
  folders(folder: string, signal?: AbortSignal): Promise<readonly string[]>;
  /** Names that do not exist are ignored. */
  remove(names: readonly string[]): Promise<void>;
  /** Removes what interrupted uploads under `prefix` have left, if they began before `beforeMs`. */
  removeUnfinished(prefix: string, beforeMs: number): Promise<void>;
  /** Closes idle connections. */
  close(): void;
}>;

export class MissingObjectError extends PhxError {
  constructor(target: Pick<Target, 'url'>, name: string) {
    super('STORE_CORRUPT', `${target.url}/${name} is missing.`);
  }
}

export const isMissingObject = (error: unknown): boolean => error instanceof MissingObjectError;

/** Reads a small object whole. Returns null if it does not exist. */
export async function readIfThere(target: Target, name: string, signal?: AbortSignal): Promise<Buffer | null> {
  try {
    return Buffer.concat(await Array.fromAsync(target.get(name, signal)));
  } catch (error) {
    if (isMissingObject(error)) return null;
    throw error;
  }
}

export async function* chunksOf(body: Bytes): AsyncGenerator<Uint8Array> {
  if (body instanceof Uint8Array) yield body;
  else yield* body;
}

export const byName = (a: StoredObject, b: StoredObject): number => (a.name < b.name ? -1 : 1);
