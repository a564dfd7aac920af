// Lets a log and a copy of it go separate ways under the same GTIDs, and gives both the same target.

import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { describe, expect, it, onTestFinished } from 'vitest';
import { archiveEvents } from '../../../../backup/archive/archive-log.ts';
import { type Archive, listFiles } from '../../../../backup/archive/files.ts';
import { claimTarget } from '../../../../backup/archive/head.ts';
import {
  type Log,
  lastCommits,
  requireArchiveCommitted,
  requireHistoryOfArchive,
  requireHistoryOfBackup,
} from '../../../../backup/archive/history.ts';
import { type BackupFacts, planReplay } from '../../../../backup/archive/plan.ts';
import { RememberedRefusal } from '../../../../backup/archive/refusal.ts';
import { parseStopPoint } from '../../../../backup/archive/stop-point.ts';
import { parseManifest } from '../../../../backup/manifest.ts';
import { pruneArchive, pruneBackups } from '../../../../backup/prune.ts';
import { openTarget } from '../../../../backup/target/open-target.ts';
import { uploadBackup } from '../../../../backup/upload.ts';
import { noteToText } from '../../../../base/history/data-note.ts';
import { switchOff } from '../../../../base/rules.ts';
import { EVENT_TYPE, eventCrc, isGtidEvent, parseGtidEvent } from '../../../../mysql/binlog/binlog-event.ts';
import { EventSplitter } from '../../../../mysql/binlog/event-splitter.ts';
import { typeOfEvent } from '../../../../mysql/binlog/row-transaction.ts';
import { GtidSet } from '../../../../mysql/gtid/gtid-set.ts';
import type { HistoryView } from '../../../../proto/binlogsvr-types.ts';
import { logFacts } from '../../../support/fixtures/archive-binlogs.ts';
import { SAMPLE_FACTS } from '../../../support/fixtures/sample-backup.ts';

const pathOf = (relative: string): string => fileURLToPath(new URL(`../../../../${relative}`, import.meta.url));
const UUID = '11e79a41-e5a4-11f1-b90f-02fc00000001';
const COMMIT_TIME_AT = 61;
const upTo = (last: number): GtidSet => GtidSet.parse(`${UUID}:1-${last}`);

/** A log of `length` transactions. Those after `forkAfter` have another microsecond than in the original. */
function logOf(length: number, forkAfter = length, purged = ''): Log {
  return {
    view: logFacts(`${upTo(length)}`, { purged }),
    async *eventsAfter(has) {
      let isSent = false;
      yield new EventSplitter()
        .push(readFileSync(pathOf('mysql/testdata/binlog.000001')).subarray(4))
        .filter((event) => {
          const gtid = isGtidEvent(typeOfEvent(event) ?? 0) ? parseGtidEvent(event).gtid : null;
          if (gtid !== null) isSent = upTo(length).subtract(has).contains(gtid);
          if (gtid !== null && gtid.gno > forkAfter) {
            event.writeUInt8(event.readUInt8(COMMIT_TIME_AT) ^ 1, COMMIT_TIME_AT);
            event.writeUInt32LE(eventCrc(event), event.length - 4);
          }
          return isSent || typeOfEvent(event) === EVENT_TYPE.FORMAT_DESCRIPTION;
        });
    },
  };
}

/** Gives a log marks at these instances. Its last transaction is at instance 100. */
function marked(log: Log, ...instances: number[]): Log {
  const lineage = { id: 'c1', since: 1, marks: instances.map((instance) => ({ instance, digest: instance })) };
  const note = noteToText({ ...lineage, marks: lineage.marks.slice(-1), index: 100, transactions: 0, lastCommitAt: 0 });
  return { ...log, view: { ...log.view, appliedIndex: 200, history: { ...lineage, note } as unknown as HistoryView } };
}

const store = (archive: Archive, { view, eventsAfter }: Log) => archiveEvents(archive, view, eventsAfter);

async function archiveOf(...logs: readonly Log[]) {
  const dir = mkdtempSync(join(tmpdir(), 'phx-history-'));
  onTestFinished(() => rmSync(dir, { recursive: true, force: true }));
  const archive = { target: await openTarget(dir), key: null, dir };
  for (const log of logs) await store(archive, log);
  return archive;
}

async function backupOf(log: Log): Promise<BackupFacts> {
  const { gtidSet } = log.view;
  return {
    gtidSet,
    finishedAt: '2020-01-01T00:00:00Z',
    history: { commits: await lastCommits(log, GtidSet.parse(gtidSet)) },
  };
}

describe('a cluster that has forked', () => {
  it.each([
    ['ahead of', 8, 6],
    ['level with', 6, 6],
    ['behind', 5, 5],
    ['a whole file behind', 3, 3],
  ])('is refused when it is %s the archive', async (_, length, compared) => {
    const archive = await archiveOf(logOf(4), logOf(6));
    const before = await listFiles(archive);
    await expect(store(archive, logOf(length, 2))).rejects.toMatchObject({
      message: expect.stringContaining(`holds another history: its ${UUID}:${compared} is another transaction`),
      hint: expect.stringContaining('backup.target=NEW'),
    });
    expect(await listFiles(archive)).toEqual(before);
  });

  it('would continue the archive without the rule', async () => {
    onTestFinished(switchOff('a-target-has-one-history'));
    expect((await store(await archiveOf(logOf(6)), logOf(8, 2))).transactions).toBe(2);
  });

  it('is refused when it is behind an archive that no longer has its position', async () => {
    const archive = await archiveOf(logOf(4), logOf(8));
    await pruneArchive(archive, [`${upTo(6)}`]);
    const { view } = logOf(3, 2);
    const { head } = await store(archive, logOf(3, 2));
    await expect(requireArchiveCommitted(archive, head, view, async () => view)).rejects.toThrow(
      `its ${UUID}:4-8 is not in this cluster`,
    );
    // The node may only lag, or be cut off.
    for (const committed of [logOf(8).view, null])
      await expect(requireArchiveCommitted(archive, head, view, async () => committed)).resolves.toBeUndefined();
  });

  it('stays refused after its log has purged the difference, until the target shows its own history', async () => {
    const archive = await archiveOf(logOf(6));
    const compare = (log: Log, url = archive.dir) =>
      new RememberedRefusal(join(archive.dir, 'refused'), url).follow(async () =>
        requireHistoryOfArchive(archive, await claimTarget(archive, log.view), log),
      );
    const purged = logOf(8, 2, `${upTo(7)}`);
    await expect(compare(logOf(8, 2))).rejects.toThrow('another transaction');
    await expect(compare(purged)).rejects.toThrow('has found that earlier');
    await expect(compare(purged, 'another target')).resolves.toBeUndefined();
    const switchOn = switchOff('a-refused-target-stays-refused');
    await compare(purged).finally(switchOn);
    await compare(logOf(8));
    await expect(compare(logOf(8, 8, `${upTo(7)}`))).resolves.toBeUndefined();
  });

  it('is refused by its marks if its log had purged the difference before it first met the target', async () => {
    const archive = await archiveOf(marked(logOf(6), 1, 40));
    const purged = logOf(8, 2, `${upTo(7)}`);
    for (const marks of [[1], [1, 30], [1, 40, 90]])
      await expect(store(archive, marked(purged, ...marks))).rejects.toThrow('holds another history');
    expect((await store(archive, marked(logOf(8, 8, `${upTo(7)}`), 1, 40, 150))).transactions).toBe(1);
  });

  it('is refused by a backup that reaches further than the archive', async () => {
    const archive = await archiveOf(logOf(2));
    const commits = (await backupOf(logOf(6))).history?.commits ?? {};
    await expect(
      requireHistoryOfBackup(archive, { gtidSet: `${upTo(2)}` }, commits, logOf(8, 2), false),
    ).rejects.toThrow('another transaction');
    await expect(
      requireHistoryOfBackup(archive, { gtidSet: `${upTo(2)}` }, commits, logOf(4, 2), true),
    ).rejects.toThrow('is not in this cluster');
    await expect(
      requireHistoryOfBackup(archive, { gtidSet: `${upTo(2)}` }, commits, logOf(4), false),
    ).resolves.toBeUndefined();
  });
});

describe('a node of the same history', () => {
  it('is accepted when it lags, and when it has purged the end of the archive', async () => {
    const archive = await archiveOf(logOf(4), logOf(6));
    expect((await store(archive, logOf(3))).transactions).toBe(0);
    expect((await store(archive, logOf(8, 8, `${upTo(6)}`))).transactions).toBe(2);
  });

  it('goes on archiving after the newest file was damaged, and a backup from then restores', async () => {
    const archive = await archiveOf(logOf(4));
    writeFileSync(join(archive.dir, (await listFiles(archive))[0]?.name ?? ''), 'damaged');
    expect((await store(archive, logOf(6))).transactions).toBe(2);
    expect((await planReplay(archive, [await backupOf(logOf(4))], { kind: 'end' })).transactions).toBe(2);
  });
});

describe('pruning', () => {
  const OTHER_CLUSTER = { gtidSet: `${UUID.replace('1', '2')}:1-99` };

  async function withBackups(logs: readonly Log[], backups: readonly Pick<BackupFacts, 'gtidSet' | 'history'>[]) {
    const { target, dir } = await archiveOf(...logs);
    const datadir = join(dir, 'data');
    mkdirSync(datadir);
    for (const [i, { gtidSet, history }] of backups.entries()) {
      const id = `20260131T14000${i}Z-3fa9`;
      const facts = { ...SAMPLE_FACTS, id, gtidSet, history: { version: 1 as const, commits: history?.commits ?? {} } };
      await uploadBackup({ target, key: null, datadir, facts });
    }
    return target;
  }

  const archived = [logOf(2), logOf(4), logOf(8)];
  it.each<[string, readonly Log[], readonly (Log | typeof OTHER_CLUSTER)[]]>([
    ['another cluster', [], [logOf(4), OTHER_CLUSTER]],
    ['another cluster beside an archive', archived, [logOf(4), OTHER_CLUSTER]],
    ['a copy with the same GTIDs', [], [logOf(4), logOf(4, 2)]],
    ['a copy that is ahead', archived, [logOf(4), logOf(6, 2)]],
    ['a copy that is behind', archived, [logOf(3, 2), logOf(6)]],
    ['a copy, and the archive of the original', archived, [logOf(6, 2)]],
  ])('removes nothing from a target with the backup of %s', async (_, logs, sources) => {
    const backups = await Promise.all(sources.map((each) => ('view' in each ? backupOf(each) : each)));
    const target = await withBackups(logs, backups);
    const before = await target.list('');
    await expect(pruneBackups(target, null, { keep: 1 })).rejects.toThrow(/two histories.*Nothing was removed/);
    expect(await target.list('')).toEqual(before);
    onTestFinished(switchOff('pruning-needs-one-history'));
    await pruneBackups(target, null, { keep: 1 });
    expect(await target.list('')).not.toEqual(before);
  });

  it('removes the older backup and files of one history', async () => {
    const target = await withBackups(archived, [await backupOf(logOf(3)), await backupOf(logOf(6))]);
    expect(await pruneBackups(target, null, { keep: 1 })).toMatchObject({
      removed: ['20260131T140000Z-3fa9'],
      archiveFiles: 2,
    });
  });
});

describe('a restore', () => {
  it.each([4, 5])('refuses the backup at %i of another history, also after pruning', async (position) => {
    const archive = await archiveOf(logOf(2), logOf(4), logOf(8));
    await pruneArchive(archive, [`${upTo(position)}`]);
    const [own, foreign] = [await backupOf(logOf(position)), await backupOf(logOf(position, 2))];
    expect((await planReplay(archive, [own], { kind: 'end' })).transactions).toBe(8 - position);
    await expect(planReplay(archive, [foreign], { kind: 'end' })).rejects.toThrow(/The backup and .* two histories/);
    onTestFinished(switchOff('a-restore-has-one-history'));
    expect((await planReplay(archive, [foreign], { kind: 'end' })).transactions).toBe(8 - position);
  });

  it.each([4, 6, 7, 13])('refuses the files of a copy that archived up to %i at the same moment', async (length) => {
    const archive = await archiveOf(logOf(2), logOf(6), logOf(8));
    const [, stray] = await listFiles(
      await archiveOf(logOf(2), logOf(length, 2)).then((other) => {
        cpSync(join(other.dir, 'archive'), join(archive.dir, 'other'), { recursive: true });
        return other;
      }),
    );
    const name = stray?.name ?? '';
    cpSync(
      join(archive.dir, name.replace('archive', 'other')),
      join(archive.dir, name.replace(/-\d{4}(?=\d{4}T)/, '-2099')),
    );
    const backup = await backupOf(logOf(1));
    await expect(planReplay(archive, [backup], { kind: 'end' })).rejects.toThrow('belong to two histories');
    expect((await planReplay(archive, [backup], parseStopPoint({ toGtid: `${UUID}:2` }).stop)).transactions).toBe(1);
  });
});

it('reads the history of version 1 from a stored manifest', () => {
  const text = readFileSync(pathOf('test/fixtures/backup-history-1/manifest.json'), 'utf8');
  expect(parseManifest(text, '20260131T140000Z-3fa9', 'the fixture').history).toEqual({
    version: 1,
    commits: { '3e11fa47-71ca-11e1-9e33-c80aa9429562:57': 1_769_868_000_123_456 },
  });
});
