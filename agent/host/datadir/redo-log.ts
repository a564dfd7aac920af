// Finds, in the redo log of a dead mysqld, a recent transaction that InnoDB has certainly committed.

import { open, readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { PhxError } from '../../../base/errors.ts';
import { isMissing } from '../../../base/system/durable-file.ts';
import { ByteReader } from '../../../mysql/byte-reader.ts';
import { GNO_MAX, uuidFromBytes, uuidToBytes } from '../../../mysql/gtid/gtid.ts';

/*
 * We do not parse the log's records. We search it for two of them:
 *
 * - A commit writes its GTID to the undo log as a string of 64 bytes (trx_undo_gtid_write in MySQL's source).
 * - Every 100 ms InnoDB notes on page 5 of the system tablespace up to where it has saved GTIDs
 *   (trx_sys_persist_gtid_num). A GTID can only be lost if such a record follows its commit. The record also shows that
 *   the commit's own records are complete, so recovery applies them.
 */

const FOLDER = '#innodb_redo';
/** The format of MySQL 8.0.30 and later. */
const FORMAT = 6;
const FILE = { headerBytes: 2048, startLsnAt: 8 } as const;
const BLOCK = { bytes: 512, headerBytes: 12, trailerBytes: 4, usedAt: 4, numbers: 2 ** 30 } as const;
const READ_BYTES = 1 << 20;
const GTID_BYTES = 64;
/** MLOG_8BYTES as the only record of its group, tablespace 0, page 5, and an offset that depends on the page size. */
const SAVED_UP_TO = '\\x88\\x00\\x05[\\x0e\\x1e\\x3e\\x7e\\xfe]\\x24';

/** @throws PhxError MYSQL_UNSUITABLE if `lastSavedCommit` could not read the redo log of this running mysqld */
export async function requireKnownRedoFormat(datadir: string): Promise<void> {
  const newest = (await redoFiles(datadir)).inUse.at(-1);
  if (newest === undefined) throw new PhxError('MYSQL_UNSUITABLE', `there is no redo log in ${join(datadir, FOLDER)}`);
  await using file = await open(newest);
  const format = (await file.read(Buffer.alloc(4), 0, 4, 0)).buffer.readUInt32BE();
  if (format !== FORMAT) throw new PhxError('MYSQL_UNSUITABLE', `the redo log has the unknown format ${format}`);
}

/** Returns the last GTID of any of `uuids` that InnoDB committed and then counted as saved, or ''. */
export async function lastSavedCommit(datadir: string, uuids: readonly string[]): Promise<string> {
  if (uuids.length === 0) return '';
  const { inUse, spare } = await redoFiles(datadir);
  // A power cut must not take back the commit that is found, or the node would be re-cloned for lacking it.
  for (const path of inUse) {
    await using file = await open(path);
    await file.datasync();
  }
  const { saved } = await search(writtenPart(inUse), uuids);
  if (saved !== '') return saved;
  // A spare file keeps its records until it is used again. They lie before the checkpoint, so their commits are complete.
  for (const path of spare.toReversed()) {
    const { last } = await search(wholeFile(path), uuids);
    if (last !== '') return last;
  }
  return '';
}

/** Both lists begin with the file that was written first. */
async function redoFiles(datadir: string): Promise<Readonly<Record<'inUse' | 'spare', readonly string[]>>> {
  const folder = join(datadir, FOLDER);
  const names = await readdir(folder).catch((error: unknown) => {
    if (isMissing(error)) return [];
    throw error;
  });
  const numberOf = (name: string): number => Number(/\d+/.exec(name)?.[0]);
  const matching = (pattern: RegExp): readonly string[] =>
    names
      .filter((name) => pattern.test(name))
      .sort((a, b) => numberOf(a) - numberOf(b))
      .map((name) => join(folder, name));
  return { inUse: matching(/^#ib_redo\d+$/), spare: matching(/^#ib_redo\d+_tmp$/) };
}

/** `last` is the last GTID in the records, and `saved` is the last one before a record of saved GTIDs. */
async function search(
  records: AsyncIterable<string>,
  uuids: readonly string[],
): Promise<{ last: string; saved: string }> {
  // Before 8.3 the GTID is text. Since then it is the uuid's bytes, an empty tag and a signed number of variable length.
  const uuidBytes = uuids.map((uuid) => uuidToBytes(uuid).toString('hex').replace(/../g, '\\x$&'));
  const gtid = `\\x00\\x40(?:(${uuids.join('|')}):(\\d{1,16})\\x00|(${uuidBytes.join('|')})\\x00(.{9})\\x00{38})`;
  const pattern = new RegExp(`${gtid}|${SAVED_UP_TO}`, 'gs');
  const found = { last: '', saved: '' };
  let rest = '';
  for await (const piece of records) {
    const text = rest + piece;
    let searched = text.length - (GTID_BYTES + 2);
    for (const { 0: record, 1: uuid, 2: digits, 3: rawUuid = '', 4: bytes, index } of text.matchAll(pattern)) {
      const number = bytes === undefined ? Number(digits) : decodeNumber(bytes);
      if (digits === undefined && bytes === undefined) found.saved = found.last;
      else if (number <= GNO_MAX) found.last = `${uuid ?? uuidFromBytes(Buffer.from(rawUuid, 'latin1'))}:${number}`;
      searched = Math.max(searched, index + record.length);
    }
    rest = text.slice(Math.max(0, searched));
  }
  return found;
}

const decodeNumber = (bytes: string): number =>
  Number(new ByteReader(Buffer.from(bytes, 'latin1'), 'a GTID in the redo log').varlen() >> 1n);

/** Yields the records that recovery reads. They end in the first block that is not full, or before one that was lost. */
async function* writtenPart(paths: readonly string[]): AsyncGenerator<string> {
  for (const path of paths) {
    for await (const { blocks, firstLsn } of piecesOf(path)) {
      const isWritten = (block: Buffer, i: number): boolean =>
        block.readUInt32BE() === ((firstLsn / BLOCK.bytes + i) % BLOCK.numbers) + 1;
      const end = blocks.findIndex((block, i) => !isWritten(block, i) || usedOf(block) !== BLOCK.bytes);
      const last = blocks[end];
      yield recordsOf(last === undefined ? blocks : blocks.slice(0, isWritten(last, end) ? end + 1 : end));
      if (last !== undefined) return;
    }
  }
}

async function* wholeFile(path: string): AsyncGenerator<string> {
  for await (const { blocks } of piecesOf(path)) yield recordsOf(blocks);
}

async function* piecesOf(path: string): AsyncGenerator<Readonly<{ blocks: readonly Buffer[]; firstLsn: number }>> {
  await using file = await open(path);
  const { buffer: header } = await file.read(Buffer.alloc(FILE.headerBytes), 0, FILE.headerBytes, 0);
  const startLsn = Number(header.readBigUInt64BE(FILE.startLsnAt));
  const buffer = Buffer.alloc(READ_BYTES);
  for (let offset = 0; ; offset += READ_BYTES) {
    const { bytesRead } = await file.read(buffer, 0, READ_BYTES, FILE.headerBytes + offset);
    const length = Math.floor(bytesRead / BLOCK.bytes);
    if (length === 0) return;
    const blocks = Array.from({ length }, (_, i) => buffer.subarray(i * BLOCK.bytes, (i + 1) * BLOCK.bytes));
    yield { blocks, firstLsn: startLsn + offset };
  }
}

const usedOf = (block: Buffer): number => block.readUInt16BE(BLOCK.usedAt);

/** Joins the blocks without their headers and trailers, with one character for each byte. */
function recordsOf(blocks: readonly Buffer[]): string {
  const end = BLOCK.bytes - BLOCK.trailerBytes;
  return blocks.map((block) => block.toString('latin1', BLOCK.headerBytes, Math.min(usedOf(block), end))).join('');
}
