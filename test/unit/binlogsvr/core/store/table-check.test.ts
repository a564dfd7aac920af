import { readdir, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { Level } from 'level';
import { describe, expect, it } from 'vitest';
import { instanceId } from '../../../../../base/brands.ts';
import { acceptorPath, statePath } from '../../../../../binlogsvr/core/store/directory.ts';
import { SegmentLogStore } from '../../../../../binlogsvr/core/store/log-store.ts';
import { type Database, openDatabase } from '../../../../../binlogsvr/core/store/store-database.ts';
import { damagedTable, damageOf } from '../../../../../binlogsvr/core/store/table-check.ts';
import { storeOptions, TempDir } from './log-store-support.ts';
import { fill } from './log-store-values.ts';

type Compactable = { compactRange(start: Uint8Array, end: Uint8Array): Promise<void> };

/** Creates a closed store whose LevelDB records are all in table files. */
async function inTables(dir: string): Promise<void> {
  const { store } = await SegmentLogStore.open(storeOptions(dir));
  await fill(store, 1, 300);
  await store.saveState({ appliedIndex: instanceId(200), json: '{"some":"state"}' }, []);
  await store.close();
  for (const path of [acceptorPath(dir), statePath(dir)]) {
    const db = (await openDatabase(path, false)) as Database & Compactable;
    await db.compactRange(Buffer.from([0]), Buffer.from([255]));
    await db.close();
  }
}

async function tableIn(path: string): Promise<string> {
  const name = (await readdir(path)).find((file) => file.endsWith('.ldb'));
  return join(path, name as string);
}

async function flip(file: string, at: number): Promise<void> {
  const bytes = await readFile(file);
  bytes[at] = (bytes[at] as number) ^ 0x40;
  await writeFile(file, bytes);
}

describe('the check of every table block', () => {
  it('takes what LevelDB wrote, and notices every flipped or missing byte but those nothing is read from', async () => {
    await using temp = await TempDir.make(true);
    await inTables(temp.path);
    expect(await damagedTable(acceptorPath(temp.path))).toBeNull();
    const table = await readFile(await tableIn(acceptorPath(temp.path)));
    const unnoticed: number[] = [];
    for (let at = 0; at < table.length; at += 1) {
      const copy = Buffer.from(table);
      copy[at] = (copy[at] as number) ^ 0x01;
      if (damageOf(copy) === null) unnoticed.push(at - table.length);
      if (at % 7 === 0) expect(damageOf(table.subarray(0, at))).not.toBeNull();
    }
    // The footer's padding between the second handle and the magic.
    expect(unnoticed.filter((at) => at < -48 || at >= -8)).toEqual([]);
  });

  it('notices damage in any block of any table, and refuses a table that is compressed', async () => {
    await using temp = await TempDir.make(true);
    const value = Buffer.alloc(9000, 'x');
    const ops = Array.from({ length: 9 }, (_, i) => ({ type: 'put' as const, key: Buffer.alloc(120 + i, 1), value }));
    const [plain, compressed] = [join(temp.path, 'plain'), join(temp.path, 'compressed')];
    const compressing = new Level<Uint8Array, Uint8Array>(compressed, {
      keyEncoding: 'view',
      valueEncoding: 'view',
      compression: true,
    });
    for (const db of [await openDatabase(plain, true), compressing as Database]) {
      await db.batch(ops);
      await db.compactRange(Buffer.from([0]), Buffer.from([255]));
      await db.close();
    }
    expect([await damagedTable(plain), await damagedTable(compressed)]).toEqual([
      null,
      expect.stringContaining('compressed'),
    ]);
    const table = await readFile(await tableIn(plain));
    for (let at = 0; at < table.length - 48; at += 4001) {
      expect(damageOf(Buffer.from(table).fill((table[at] as number) ^ 1, at, at + 1)), `byte ${at}`).not.toBeNull();
    }
    await writeFile(join(plain, '999999.sst'), table.subarray(-47));
    expect(await damagedTable(plain)).toBe('999999.sst: no footer');
  });

  it('a suspect store with a damaged table is amnesia, before LevelDB reads it, and can be set aside', async () => {
    await using temp = await TempDir.make(true);
    await inTables(temp.path);
    await flip(await tableIn(acceptorPath(temp.path)), 40);
    const options = { ...storeOptions(temp.path), suspect: true };
    await expect(SegmentLogStore.open(options)).rejects.toMatchObject({
      code: 'AMNESIA',
      message: expect.stringContaining('the block at 0 is damaged'),
    });
    await SegmentLogStore.forget(options, 'damaged');
    const { store, report } = await SegmentLogStore.open(options);
    expect(report).toMatchObject({ empty: true, amnesia: null });
    await store.close();
  });

  it('a damaged state database is only rebuilt', async () => {
    await using temp = await TempDir.make(true);
    await inTables(temp.path);
    await flip(await tableIn(statePath(temp.path)), 40);
    const { store, report } = await SegmentLogStore.open({ ...storeOptions(temp.path), suspect: true });
    expect(report).toMatchObject({ amnesia: null, durableSeq: 300 });
    expect(await damagedTable(statePath(temp.path)), 'LevelDB never reads the damaged table').toBeNull();
    await store.close();
  });
});
