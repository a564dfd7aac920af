import { open } from 'node:fs/promises';
import { PhxError } from '../../../base/errors.ts';
import { readIfThere } from '../../../base/system/durable-file.ts';
import { type BinlogIndex, binlogPath } from '../../datadir/binlog-index.ts';

const READ_BYTES = 1 << 20;

/**
 * Reads the list of binlog files. While mysqld edits the list, it keeps a complete copy under another name, and after a
 * crash it would start from that copy. This function does the same.
 */
export async function readBinlogIndex(path: string): Promise<BinlogIndex> {
  const text = (await readIfThere(path)) ?? (await readIfThere(`${path}_crash_safe`)) ?? '';
  const lines = text.split('\n').filter((line) => line !== '');
  return { path, lines };
}

/** Reads a binlog file in pieces. They share one buffer, so each is valid only until the next is read. */
export async function* readBinlogFile(index: BinlogIndex, line: string): AsyncGenerator<Buffer, void, void> {
  const path = binlogPath(index, line);
  const file = await open(path, 'r').catch((cause: unknown) => {
    throw new PhxError('BINLOG_CORRUPT', `open binlog ${path}: it is in the index but cannot be read`, { cause });
  });
  try {
    const buffer = Buffer.allocUnsafe(READ_BYTES);
    for (;;) {
      const { bytesRead } = await file.read(buffer, 0, buffer.length);
      if (bytesRead === 0) return;
      yield buffer.subarray(0, bytesRead);
    }
  } finally {
    await file.close();
  }
}
