/**
 * Encrypts the files of a target with AES-256-GCM. This is a stored format:
 *
 *      "PHXENC1\n"   key id (8 bytes)   salt (32 bytes)   blocks of 1 MiB, each followed by its tag (16 bytes)
 *
 * Each file has a key of its own, derived with HKDF-SHA-256 from the key file, the salt and the file's name. A block's
 * nonce holds its number and says whether it is the last. So blocks cannot be reordered or cut off, and files cannot be
 * swapped.
 */
import { createCipheriv, createDecipheriv, createHash, hkdfSync, randomBytes } from 'node:crypto';
import { open } from 'node:fs/promises';
import { PhxError, reasonOf } from '../../base/errors.ts';
import { decodeText, filledLines } from '../../base/text/secret-text.ts';
import { blocksOf } from './blocks.ts';

export const ENCRYPTED_MAGIC = Buffer.from('PHXENC1\n');
const ID_BYTES = 8;
const SALT_BYTES = 32;
export const ENCRYPTED_HEADER_BYTES = ENCRYPTED_MAGIC.length + ID_BYTES + SALT_BYTES;
const BLOCK_BYTES = 1024 * 1024;
const TAG_BYTES = 16;
const KEY_FILE_BYTES_MIN = 32;
const KEY_FILE_BYTES_MAX = 4096;
const KEY_CHARS_MIN = 16;

/** `id` is public. It tells a wrong key from a damaged file. */
type Key = Readonly<{ id: string; secret: Buffer }>;

/**
 * Files are written with the key of the key file's bytes, as every release reads it. `otherForms` are the keys of the
 * same text as other editors save it, and serve only for reading.
 */
export type BackupKey = Key & Readonly<{ otherForms: readonly Key[]; allowsUnencrypted?: true }>;

/**
 * Anybody who can write to a target can put an unencrypted file there, so a reader with a key refuses those. Releases up
 * to 0.5.0 let a target get its key later, and this key opens both parts of such a target.
 */
export const allowingUnencrypted = (key: BackupKey | null): BackupKey | null =>
  key && { ...key, allowsUnencrypted: true };

export const keyFrom = (content: Buffer): BackupKey => ({
  ...keyOfBytes(content),
  otherForms: savedForms(content).map(keyOfBytes),
});

/** Returns the text with and without comments, in each encoding and with each kind of line break. */
function savedForms(content: Buffer): readonly Buffer[] {
  const whole = decodeText(content);
  if (whole.includes('\ufffd')) return []; // The key is binary.
  const bare = filledLines(whole)
    .flatMap(({ text }) => (text.startsWith('#') ? [] : text))
    .join('\n');
  return [...new Set([whole.trim().replaceAll(/\r\n?/g, '\n'), bare])]
    .filter((text) => text.length >= KEY_CHARS_MIN)
    .flatMap((text) => [text, `${text}\n`])
    .flatMap((text) => [text, text.replaceAll('\n', '\r\n')])
    .flatMap((text) => {
      const marked = `\ufeff${text}`;
      return [
        Buffer.from(text),
        Buffer.from(marked),
        Buffer.from(marked, 'utf16le'),
        Buffer.from(marked, 'utf16le').swap16(),
      ];
    });
}

/** White space around the content is ignored, so that an editor cannot change the key by adding a newline. */
function keyOfBytes(content: Buffer): Key {
  const trimmed = Buffer.from(content.toString('latin1').replace(/^[ \t\r\n]+|[ \t\r\n]+$/g, ''), 'latin1');
  const secret = createHash('sha256').update(trimmed).digest();
  return { id: Buffer.from(hkdfSync('sha256', secret, '', 'phxsql key id', ID_BYTES)).toString('hex'), secret };
}

/** @throws PhxError CONFIG_INVALID */
export async function readKeyFile(path: string): Promise<BackupKey> {
  const hint = 'Create a key with `(umask 077; openssl rand -hex 32 > backup.key)`, and keep a copy elsewhere.';
  const buffer = Buffer.alloc(KEY_FILE_BYTES_MAX + 1);
  let length = 0;
  try {
    await using file = await open(path, 'r');
    for (let read = -1; read !== 0 && length < buffer.length; length += read) {
      read = (await file.read(buffer, length)).bytesRead;
    }
  } catch (cause) {
    throw new PhxError('CONFIG_INVALID', `Cannot read the key file ${path}: ${reasonOf(cause)}`, { cause });
  }
  const content = buffer.subarray(0, length);
  if (length < KEY_FILE_BYTES_MIN || length > KEY_FILE_BYTES_MAX || content.toString().trim().length < KEY_CHARS_MIN) {
    const sizes = `${KEY_FILE_BYTES_MIN} to ${KEY_FILE_BYTES_MAX} random bytes`;
    throw new PhxError('CONFIG_INVALID', `The key file ${path} must hold ${sizes}.`, { hint });
  }
  return keyFrom(content);
}

export const findKey = (keyId: string, key: BackupKey | null): Key | undefined =>
  key?.id === keyId ? key : key?.otherForms.find(({ id }) => id === keyId);

/** Returns the form of `key` with which `what` was encrypted. @throws PhxError CONFIG_INVALID */
export function requireKey(what: string, keyId: string, key: BackupKey | null): Key {
  const found = findKey(keyId, key);
  if (found !== undefined) return found;
  const message =
    key === null
      ? `${what} is encrypted, and no key was given.`
      : `${what} is encrypted with the key ${keyId}, but the key file holds the key ${key.id}.`;
  throw new PhxError('CONFIG_INVALID', message, {
    hint: 'Name the key file that it was written with: --key-file FILE.',
  });
}

/** `what` is not encrypted. @throws PhxError CONFIG_INVALID if the reader has a key that does not allow that */
export function requireNoKey(what: string, key: BackupKey | null): void {
  if (key === null || key.allowsUnencrypted) return;
  throw new PhxError(
    'CONFIG_INVALID',
    `${what} is not encrypted, although a key was given, so anybody with access to the target may have written it.`,
    {
      hint:
        'If it was stored before the target had this key, add --allow-unencrypted to restore, verify or search it. ' +
        'To encrypt new backups, give the cluster a new target.',
    },
  );
}

export async function* encrypt(
  source: AsyncIterable<Uint8Array>,
  key: BackupKey,
  name: string,
): AsyncGenerator<Buffer> {
  const salt = randomBytes(SALT_BYTES);
  yield Buffer.concat([ENCRYPTED_MAGIC, Buffer.from(key.id, 'hex'), salt]);
  const fileKey = keyOfFile(key, salt, name);
  let number = 0;
  for await (const { bytes, isLast } of blocksOf(source, BLOCK_BYTES)) {
    const cipher = createCipheriv('aes-256-gcm', fileKey, nonceOf(number++, isLast));
    yield Buffer.concat([cipher.update(bytes), cipher.final(), cipher.getAuthTag()]);
  }
}

export const keyIdIn = (header: Buffer): string =>
  header.toString('hex', ENCRYPTED_MAGIC.length, ENCRYPTED_MAGIC.length + ID_BYTES);

/** `blocks` is what follows the header. Only authenticated bytes are yielded. */
export async function* decrypt(
  header: Buffer,
  blocks: AsyncIterable<Uint8Array>,
  key: Key,
  name: string,
): AsyncGenerator<Buffer> {
  const fileKey = keyOfFile(key, header.subarray(-SALT_BYTES), name);
  let number = 0;
  for await (const { bytes, isLast } of blocksOf(blocks, BLOCK_BYTES + TAG_BYTES)) {
    const nonce = nonceOf(number++, isLast);
    const decipher = createDecipheriv('aes-256-gcm', fileKey, nonce, { authTagLength: TAG_BYTES });
    decipher.setAuthTag(bytes.subarray(-TAG_BYTES));
    const plain = decipher.update(bytes.subarray(0, -TAG_BYTES));
    decipher.final();
    yield plain;
  }
}

function keyOfFile({ secret }: Key, salt: Buffer, name: string): Buffer {
  return Buffer.from(hkdfSync('sha256', secret, salt, `phxsql file ${name}`, 32));
}

function nonceOf(number: number, isLast: boolean): Buffer {
  const nonce = Buffer.alloc(12);
  nonce.writeUIntBE(number, 5, 6);
  nonce[11] = isLast ? 1 : 0;
  return nonce;
}
