import { describe, expect, it, onTestFinished } from 'vitest';
import { instanceId } from '../../../../../../base/brands.ts';
import { acceptorPath } from '../../../../../../binlogsvr/core/store/directory.ts';
import { encodeLogKey, RECORD_CLASS } from '../../../../../../binlogsvr/core/store/migration/legacy-records.ts';
import {
  type LegacySummary,
  legacyValues,
  verifyLegacy,
} from '../../../../../../binlogsvr/core/store/migration/legacy-store.ts';
import { type Database, openDatabase } from '../../../../../../binlogsvr/core/store/store-database.ts';
import { encodeEntry, makeLegacyStore } from '../../../../../support/fixtures/legacy-store.ts';
import { B1 } from '../log-store-values.ts';
import { DAMAGE_FOUND, DISK_FAILS, outcomeOf, scratch, spyOn } from '../store-spies.ts';
import { LegacyHistory, lineOf } from './legacy-history.ts';

async function opened(path: string): Promise<Database> {
  const db = await openDatabase(path, true);
  onTestFinished(() => db.close());
  return db;
}

/** Opens a store that has sealed and applied 64 instances, and holds ten more. */
async function plainStore(): Promise<Database> {
  const dir = await scratch();
  await makeLegacyStore(dir, { sealed: 64, ballot: B1, valueAt: (instance) => Buffer.from(`v${instance}`) });
  return opened(acceptorPath(dir));
}

const summaryOf = async (db: Database) => (await verifyLegacy(db, null, 0)) as LegacySummary;
const linesOf = async (db: Database, summary: LegacySummary): Promise<string[]> =>
  (await Array.fromAsync(legacyValues(db, summary))).flat().map(lineOf);
const stateAt = (index: number) => ({ appliedIndex: instanceId(index), json: 'saved' });

/** Makes every later scan of the database fail at its first step. */
function failScans(db: Database, error: Error): void {
  const iterator = Object.getPrototypeOf(db).iterator.bind(db);
  spyOn(db, 'iterator').mockImplementation((options) =>
    Object.assign(iterator(options), { next: () => Promise.reject(error), nextv: () => Promise.reject(error) }),
  );
}

describe('a store of format 1 or 2', () => {
  it('yields the votes, facts and values of a random history, also if it must be read record by record', async () => {
    const db = await opened(await scratch());
    for (let seed = 1; seed <= 30; seed += 1) {
      const history = new LegacyHistory(seed);
      await history.writeTo(db);
      const { sealed, seq, promised, meta, applied, base } = history;
      const summary = (await verifyLegacy(db, null, seq)) as LegacySummary;
      expect(summary, `seed ${seed}`).toEqual({ sealed, seq, promised, meta, applied, base, live: expect.any(Map) });
      expect(await linesOf(db, summary), `seed ${seed}`).toEqual(history.values.map(lineOf));
    }
    const history = new LegacyHistory(10);
    await history.writeTo(db);
    const summary = await summaryOf(db);
    failScans(db, DAMAGE_FOUND);
    expect(await linesOf(db, summary)).toEqual(history.values.map(lineOf));
  });

  it('takes a saved state that is not older than its own, if it has every instance up to that', async () => {
    const db = await plainStore();
    for (const index of [63, 64, 65, 74]) {
      const applied = index < 64 ? { appliedIndex: 64, json: '{}' } : stateAt(index);
      expect(await verifyLegacy(db, stateAt(index), 74)).toMatchObject({ applied });
    }
    expect(await verifyLegacy(db, stateAt(75), 74)).toEqual({ amnesia: 'log entry 75 was applied and is missing' });
  });

  it('needs no record of an instance that its snapshot covers', async () => {
    const db = await opened(await scratch());
    const history = new LegacyHistory(4);
    await history.writeTo(db);
    const saved = stateAt(history.sealed + 2);
    expect(await verifyLegacy(db, saved, 0)).toMatchObject({
      base: { appliedIndex: saved.appliedIndex },
      applied: saved,
    });
  });

  it.each([
    ['is of no known form', Buffer.concat([encodeLogKey(70, RECORD_CLASS.entry, 75), Buffer.alloc(1)])],
    ['names a block', encodeLogKey(128, RECORD_CLASS.block, 75)],
    ['lies beyond the log', Buffer.from('M')],
  ])('has amnesia if the key of its newest vote %s', async (_what, key) => {
    const db = await plainStore();
    await db.put(key, encodeEntry(key, B1, Buffer.from('vote')));
    expect(await summaryOf(db)).toEqual({ amnesia: expect.stringMatching(/damaged key|no intact checkpoint/) });
  });

  it('has amnesia if its newest vote is damaged, or its checkpoint is lost', async () => {
    const db = await plainStore();
    await db.put(encodeLogKey(74, RECORD_CLASS.entry, 74), Buffer.alloc(20));
    expect(await summaryOf(db)).toEqual({ amnesia: 'acceptor record 74 (log entry 74) is damaged' });
    await db.del(encodeLogKey(64, RECORD_CLASS.checkpoint, 64));
    expect(await summaryOf(db)).toEqual({ amnesia: 'no intact checkpoint in the acceptor database' });
  });

  it('has amnesia if LevelDB finds damage among its votes, and is not judged or copied on a failing disk', async () => {
    const db = await plainStore();
    const summary = await summaryOf(db);
    failScans(db, DAMAGE_FOUND);
    expect(await summaryOf(db)).toEqual({ amnesia: 'LevelDB: Corruption: bad block' });
    failScans(db, DISK_FAILS);
    expect([await outcomeOf(summaryOf(db)), await outcomeOf(linesOf(db, summary))]).toEqual(['STORE_IO', 'STORE_IO']);
  });

  it('is read in slices of about 4 MiB', async () => {
    const db = await plainStore();
    const summary = await summaryOf(db);
    // Only the slots tell how large the values are before they are read.
    const live = new Map([...summary.live].map(([instance, slot]) => [instance, { ...slot, length: 1024 * 1024 }]));
    const slices = await Array.fromAsync(legacyValues(db, { ...summary, live }));
    expect(slices.map(({ length }) => length)).toEqual([68, 4, 2]);
  });
});
