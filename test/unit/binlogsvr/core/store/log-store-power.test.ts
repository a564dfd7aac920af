import { fork } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { instanceId } from '../../../../../base/brands.ts';
import { SegmentLogStore } from '../../../../../binlogsvr/core/store/log-store.ts';
import { PowerCutDisk, powerCutUnavailable } from '../../../../support/power-cut/disk.ts';
import type { Mercy } from '../../../../support/power-cut/losses.ts';
import { EXTRA, extraIf, requireInCi } from '../../../../support/tier.ts';
import { storeOptions, TempDir } from './log-store-support.ts';
import { readAll } from './log-store-values.ts';

const WRITER = join(import.meta.dirname, 'log-store-writer.ts');
const OPENER = join(import.meta.dirname, 'log-store-opener.ts');
/** Making a new store takes this many syncs. Then there is one for each record. */
const SYNCS_OF_A_NEW_STORE = 25;
/** The second segment is preallocated from the 39th record on, and takes over at the 77th. */
const AFTER_CREATION = [...range(0, 10), ...range(38, 44), ...range(76, 82)];
const DEATHS = [...range(1, SYNCS_OF_A_NEW_STORE - 1, 3), ...AFTER_CREATION.map((n) => SYNCS_OF_A_NEW_STORE + n)];
const DEATHS_IN_CI = [1, 80].map((n) => SYNCS_OF_A_NEW_STORE + n);

if (powerCutUnavailable !== null) console.log(`power cuts are not tested: ${powerCutUnavailable}`);

describe.runIf(requireInCi(powerCutUnavailable))('the store on a disk that loses its power', () => {
  /**
   * A writer dies just before its n-th sync. Unless `next` is 'nobody', another process then opens the store and
   * reports what it found. Then the power is cut. Returns how many records were confirmed and how many survived.
   */
  const lose = async (
    dieAtSync: number,
    next: 'nobody' | 'another' | 'another without the rule',
    mercy: Mercy,
  ): Promise<{ told: number; kept: number }> => {
    const root = mkdtempSync(join(tmpdir(), 'phx-store-power-'));
    using disk = new PowerCutDisk(root);
    try {
      const dir = join(root, 'node', 'store');
      mkdirSync(dir, { recursive: true });
      let told = 0;
      const env = { ...process.env, ...disk.env };
      const writer = fork(WRITER, [dir], { env: { ...env, PHX_POWER_CUT_DIE_AT_SYNC: String(dieAtSync) } });
      writer.on('message', ({ seq = 0 }: { seq?: number }) => {
        told = Math.max(told, seq);
      });
      expect(await once(writer, 'exit')).toEqual([null, 'SIGKILL']);
      if (next !== 'nobody') {
        const opener = fork(OPENER, next === 'another' ? [dir] : [dir, next], { env });
        const [found] = (await once(opener, 'message')) as [{ durableSeq: number; amnesia: string | null }];
        opener.kill('SIGKILL');
        await once(opener, 'exit');
        expect(found.amnesia).toBeNull();
        expect(found.durableSeq).toBeGreaterThanOrEqual(told);
        told = found.durableSeq;
      }
      disk.cut('node', { mercy, seed: dieAtSync });
      const { store, report } = await SegmentLogStore.open(storeOptions(dir));
      const kept = report.durableSeq === 0 ? [] : await store.read(instanceId(1), 1 << 20);
      await store.close();
      if (next === 'another without the rule') {
        // The checkpoint of the second process names the record that the power cut took.
        expect(report.amnesia).toBe(`the acceptor record of log entry ${told} is damaged`);
      } else {
        expect(report.amnesia).toBeNull();
        expect(kept).toHaveLength(report.durableSeq);
      }
      return { told, kept: kept.length };
    } finally {
      rmSync(root, { recursive: true, force: true });
    }
  };

  for (const n of DEATHS) {
    const tier = extraIf(!DEATHS_IN_CI.includes(n));

    test(`keeps every confirmed record if the power fails at sync ${n}`, tier, async () => {
      for (const mercy of ['none', 'some'] as const) {
        const { told, kept } = await lose(n, 'nobody', mercy);
        expect(kept, mercy).toBeGreaterThanOrEqual(told);
        // The writer may have died before it could send its last confirmation.
        if (n > SYNCS_OF_A_NEW_STORE + 4) expect(told, 'records were confirmed').toBeGreaterThan(0);
      }
    });

    test(`keeps what it reported after a crash at sync ${n}, even if the power then fails`, tier, async () => {
      const { told, kept } = await lose(n, 'another', 'none');
      expect(kept).toBeGreaterThanOrEqual(told);
    });
  }

  test.each(range(580, 600).concat(range(900, 1500, 75)))(
    'the power goes at sync %i while the log is purged: what was confirmed is there or purged',
    EXTRA,
    async (n) => {
      await using temp = await TempDir.make();
      using disk = new PowerCutDisk(temp.path);
      const dir = join(temp.path, 'node', 'store');
      mkdirSync(dir, { recursive: true });
      const env = { ...process.env, ...disk.env, PHX_POWER_CUT_DIE_AT_SYNC: String(n) };
      const writer = fork(WRITER, [dir, 'purge'], { env });
      const told = { instance: 0, purged: 0 };
      writer.on('message', (message: object) => Object.assign(told, message));
      expect(await once(writer, 'exit')).toEqual([null, 'SIGKILL']);
      disk.cut('node', { mercy: 'some', seed: n });
      const { store, report } = await SegmentLogStore.open(storeOptions(dir));
      await using _ = store;
      expect(report.amnesia).toBeNull();
      const purged = store.base?.appliedIndex ?? 0;
      expect(purged).toBeGreaterThanOrEqual(told.purged);
      expect(told.instance).toBeGreaterThan(500);
      expect(purged + (await readAll(store, purged + 1)).length).toBeGreaterThanOrEqual(told.instance);
    },
  );

  test('without that rule it reports records that the power cut then takes', async () => {
    const { told, kept } = await lose(SYNCS_OF_A_NEW_STORE + 5, 'another without the rule', 'none');
    expect(kept).toBeLessThan(told);
  });
});

function range(from: number, to: number, by = 1): readonly number[] {
  return Array.from({ length: Math.floor((to - from) / by) + 1 }, (_, i) => from + i * by);
}
