// The target is away until the log reaches its cap. The archive gets a gap, and both of its sides can be restored.

import { existsSync, mkdtempSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { GtidSet } from '../../../mysql/gtid/gtid-set.ts';
import type { ClusterStatus } from '../../../observe/status/status.ts';
import { TestCluster } from '../../support/cluster.ts';
import { FULL } from '../../support/tier.ts';
import { eventually } from '../../support/wait.ts';
import { json, phxsql } from './commands.ts';

const CAP_MIB = 32;
const ROW_BYTES = 32 * 1024;

describe.runIf(FULL)('an archive whose target is away for too long', () => {
  let work: string;
  let target: string;
  let cluster: TestCluster;
  const gtidOf = new Map<string, string>();

  const status = async (): Promise<ClusterStatus> => (await cluster.status()) as unknown as ClusterStatus;
  const backups = async (): Promise<string[]> =>
    (await json<{ id: string; state: string }[]>('backup', 'list', '--from', target))
      .filter(({ state }) => state === 'complete')
      .map(({ id }) => id)
      .toSorted();

  async function writeNotes(...notes: string[]): Promise<void> {
    for (const note of notes) {
      const before = GtidSet.parse((await status()).gtid);
      await cluster.sql((await cluster.master()).rw, `INSERT INTO d.notes (note) VALUES ('${note}')`);
      gtidOf.set(
        note,
        GtidSet.parse((await cluster.converged()).gtid)
          .subtract(before)
          .toString(),
      );
    }
    await cluster.cli(['backup', 'archive']);
  }

  /** Restores up to and including a note. Returns the backup that was used, and the notes in the new cluster. */
  async function restoreTo(note: string): Promise<{ backup: string; notes: string[] }> {
    const [dir, offset] = [join(work, note), TestCluster.nextOffset()];
    const flags = ['--dir', dir, '--port-offset', String(offset), '--to-gtid', gtidOf.get(note) ?? ''];
    const { backup } = await json<{ backup: string }>('restore', '--from', target, ...flags);
    await using restored = TestCluster.at(dir, offset);
    await restored.resume();
    const rows = await restored.adminQuery<{ note: string }>(1, 'SELECT note FROM d.notes ORDER BY id');
    return { backup, notes: rows.map((row) => row.note) };
  }

  beforeAll(async () => {
    work = mkdtempSync(join(tmpdir(), 'phx-archive-gap-'));
    target = join(work, 'disk', 'target');
    const log = `[log]\nkeep_gib = 0.001\ncap_gib = ${CAP_MIB / 1024}\n`;
    cluster = await TestCluster.start({ config: `${log}[backup]\nmax_lag_ms = "3s"\ntarget = "${target}"\n` });
    await eventually('the first backup', async () => (await status()).backup?.lastBackupAt, { everyMs: 250 });
    await cluster.sql(
      (await cluster.master()).rw,
      `CREATE DATABASE d; CREATE TABLE d.notes (id SERIAL, note TEXT); CREATE TABLE d.filler (id SERIAL, v MEDIUMBLOB)`,
    );
    await writeNotes('a', 'b');
  });

  afterAll(async () => {
    await cluster?.destroy();
    rmSync(work, { recursive: true, force: true });
  });

  it('goes on committing, purges at the cap, and takes a new backup when the target is back', async () => {
    // A file in the place of the target's parent makes every access fail, even for root.
    const [disk, away] = [join(work, 'disk'), join(work, 'away')];
    renameSync(disk, away);
    writeFileSync(disk, '');
    const session = await cluster.connect((await cluster.master()).rw);
    for (let bytes = 0; bytes < 1.5 * CAP_MIB * 2 ** 20; bytes += ROW_BYTES) {
      await session.query(`INSERT INTO d.filler (v) VALUES (REPEAT('x', ${ROW_BYTES}))`);
    }
    session.destroy();
    await eventually('every node purges', async () => (await status()).holds[0]?.cutOffOn.length === 3, {
      everyMs: 250,
    });
    expect((await status()).warnings.join('\n')).toContain('cannot archive the log');

    rmSync(disk);
    renameSync(away, disk);
    await eventually('a second backup', async () => (await backups()).length === 2, { everyMs: 1000 });
    expect(await cluster.cli(['events', '--kind', 'backup'])).toMatch(/the archive has a gap/i);
    await expect.poll(async () => (await status()).warnings, { interval: 500 }).toEqual([]);
    await writeNotes('c', 'd');
    await cluster.cli(['cluster', 'stop']);
  });

  it('restores to a GTID on either side of the gap, and includes that transaction', async () => {
    const [first, second] = await backups();
    expect(await restoreTo('a')).toEqual({ backup: first, notes: ['a'] });
    expect(await restoreTo('c')).toEqual({ backup: second, notes: ['a', 'b', 'c'] });
  });

  it('refuses to replay across the gap', async () => {
    const [first = ''] = await backups();
    const dir = join(work, 'refused');
    const where = ['--dir', dir, '--port-offset', String(TestCluster.nextOffset())];
    const { code, stderr } = await phxsql('restore', '--from', target, '--backup', first, ...where);
    expect([code, existsSync(dir)], stderr).toEqual([1, false]);
    expect(stderr).toMatch(/lacks/);
  });
});
