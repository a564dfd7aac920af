// A target knows where the nodes have differed, and restores and pruning act on that.

import { cpSync, mkdtempSync, readFileSync, rmSync, truncateSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { readFaults } from '../../../backup/archive/fault-files.ts';
import type { Archive } from '../../../backup/archive/files.ts';
import { type Head, readHead, writeHead } from '../../../backup/archive/head.ts';
import { parseStopPoint, type StopFlags } from '../../../backup/archive/stop-point.ts';
import { manifestText } from '../../../backup/manifest.ts';
import { pruneBackups } from '../../../backup/prune.ts';
import { planRestore, type RestoreRequest } from '../../../backup/restore/plan.ts';
import { withKnownApart } from '../../../backup/restore/replay-proof.ts';
import { DirectoryTarget } from '../../../backup/target/directory-target.ts';
import { type UploadOptions, uploadBackup } from '../../../backup/upload.ts';
import { type Fault, NO_END } from '../../../base/check/fault.ts';
import { adviceOf } from '../../../base/errors.ts';
import { switchOff } from '../../../base/rules.ts';
import { backupList, type ListFlags } from '../../../cli/commands/backup/backup-list.ts';
import { GtidSet } from '../../../mysql/gtid/gtid-set.ts';
import { archiveBinlogs, logFacts } from '../../support/fixtures/archive-binlogs.ts';
import { SAMPLE_FACTS, SAMPLE_KEY, SAMPLE_TREE, writeTree } from '../../support/fixtures/sample-backup.ts';

const pathOf = (relative: string): string => fileURLToPath(new URL(`../../../${relative}`, import.meta.url));
const BINLOG = pathOf('mysql/testdata/binlog.000001');
const UUID = '11e79a41-e5a4-11f1-b90f-02fc00000001';
const upTo = (last: number): string => GtidSet.parse(`${UUID}:1-${last}`).toString();

/** Transaction 4 made nodes 2 and 3 differ, and they were re-cloned when the log ended at 6. */
const FAULT: Fault = {
  tables: ['f.t'],
  after: 3,
  upTo: 4,
  wrong: [2, 3].map((node) => ({ node, cloneId: 50, until: 7 })),
  isActive: false,
};

function folder(): string {
  const dir = mkdtempSync(join(tmpdir(), 'phx-faults-'));
  onTestFinished(() => rmSync(dir, { recursive: true, force: true }));
  return dir;
}

const emptyTarget = (key: Archive['key'] = null): Archive => ({ target: new DirectoryTarget(folder()), key });

const archiveUpTo = (archive: Archive, last: number, list: readonly Fault[], appliedIndex = 100) =>
  archiveBinlogs(archive, [BINLOG], logFacts(upTo(last), { appliedIndex, faults: { list, cloneId: 0 } }));

/** By default it is a copy of node 1, which is right. Returns its id. */
async function backUp(archive: Archive, position: number, more: Partial<UploadOptions['facts']> = {}): Promise<string> {
  const datadir = folder();
  writeTree(datadir, SAMPLE_TREE);
  const id = `202602${10 + position}T140000Z-0000`;
  const facts = { ...SAMPLE_FACTS, id, node: 1, cloneId: 0, gtidSet: upTo(position), ...more };
  return (await uploadBackup({ ...archive, datadir, facts })).id;
}

async function withFault(fault = FAULT): Promise<Archive> {
  const archive = emptyTarget();
  await archiveUpTo(archive, 13, [fault]);
  return archive;
}

/** Returns the chosen backup and all that was said, or the refusal. */
async function restore(archive: Archive, flags: StopFlags & Partial<RestoreRequest> = {}): Promise<string> {
  const said: string[] = [];
  const request = { ...archive, ...flags, stop: parseStopPoint(flags).stop };
  return await planRestore(request, { say: (line) => said.push(line) }).then(
    ({ backup }) => [backup.manifest.id, ...said.slice(1)].join('\n'),
    adviceOf,
  );
}

describe('the archive', () => {
  const active = { ...FAULT, upTo: NO_END, isActive: true };

  it('follows the faults while nothing is written, but not those of a node that is behind', async () => {
    const archive = emptyTarget();
    await archiveUpTo(archive, 6, [], 10);
    expect((await archiveUpTo(archive, 6, [active], 20)).head.faults).toEqual({ index: 20, list: [active] });
    await archiveUpTo(archive, 6, [FAULT], 30);
    await archiveUpTo(archive, 6, [], 15);
    await archiveUpTo(archive, 6, [active], 25);
    await archiveUpTo(archive, 13, [FAULT], 40);
    expect((await readHead(archive))?.faults).toEqual({ index: 30, list: [FAULT] });
    expect(await archive.target.list('archive/faults/')).toHaveLength(2);
  });

  it('keeps them although a slow writer sets the head back, and another then notes what it knows', async () => {
    const archive = emptyTarget();
    await backUp(archive, 2);
    const { head } = await archiveUpTo(archive, 13, [], 10);
    await archiveUpTo(archive, 13, [FAULT], 30);
    await writeHead(archive, head);
    expect(await restore(archive)).toContain('Nothing was restored');
    await archiveUpTo(archive, 13, [active], 20);
    expect(await readFaults(archive, [(await readHead(archive))?.faults])).toEqual({ index: 30, list: [FAULT] });
  });

  it('is not restored in silence if the only file that has them is damaged', async () => {
    const archive = await withFault();
    const id = await backUp(archive, 6);
    truncateSync(join(archive.target.url, 'archive/faults/0000000000000100.json.zst'), 10);
    expect(await restore(archive)).toBe(id);
    await writeHead(archive, { ...((await readHead(archive)) as Head), faults: undefined });
    expect(await restore(archive)).toMatch(/is damaged.*Put it back from a copy, or add --accept-wrong-data/s);
    expect(await restore(archive, { acceptWrongData: true })).toMatch(new RegExp(`^${id}\nwarning: .*is damaged`));
  });
});

describe('a restore that would replay a fault', () => {
  it('is refused with the tables and the last right stop point, which works', async () => {
    const archive = await withFault();
    const id = await backUp(archive, 2);
    const refusal = await restore(archive);
    for (const part of ['wrong data in f.t', `--backup ${id} --before-gtid ${UUID}:4.`, 'take a new backup'])
      expect(refusal).toContain(part);
    expect(await restore(archive, { beforeGtid: `${UUID}:4` })).toBe(id);
    expect(await restore(archive, { toGtid: `${UUID}:4` })).toContain('Nothing was restored');
    onTestFinished(switchOff('a-restore-has-no-known-fault'));
    expect(await restore(archive)).toBe(id);
  });

  it('goes on with a warning if that is accepted', async () => {
    const archive = await withFault();
    const id = await backUp(archive, 2);
    expect(await restore(archive, { acceptWrongData: true })).toContain(
      `${id}\nwarning: this restore may give wrong data in f.t`,
    );
  });

  it('names the later backup', async () => {
    const archive = await withFault();
    const [before, after] = [await backUp(archive, 2), await backUp(archive, 6)];
    expect(await restore(archive)).toBe(after);
    expect(await restore(archive, { toGtid: `${UUID}:5` })).toContain(`Backup ${after} is right, for a restore that`);
    expect(await restore(archive, { backupId: before })).toContain(`With --backup ${after} it comes out right.`);
  });

  it('can reach only a backup itself while the fault has no end', async () => {
    const archive = await withFault({ ...FAULT, upTo: NO_END, isActive: true });
    const id = await backUp(archive, 6);
    expect(await restore(archive)).toContain(`--backup ${id} --before-gtid ${UUID}:7.`);
    expect(await restore(archive, { beforeGtid: `${UUID}:7` })).toBe(id);
  });

  it('says that the fault may have more tables than it names', async () => {
    const archive = await withFault({ ...FAULT, tables: [...'abcde'].map((name) => `f.${name}`) });
    await backUp(archive, 2);
    expect(await restore(archive)).toContain('f.d, f.e and perhaps more');
  });
});

describe('a backup of a node that differed', () => {
  const WRONG = { node: 2, cloneId: 50 };

  it.each([
    ['from before the fault', 3, WRONG, false],
    ['from the time of the fault', 6, WRONG, true],
    ['of the data that it had before an earlier clone', 6, { node: 2, cloneId: 0 }, true],
    ['from a release that does not name the data', 6, { node: 2, cloneId: undefined }, true],
    ['from such a release, after the repair', 7, { node: 2, cloneId: undefined }, false],
    ['from after its repair, without a write since', 6, { node: 2, cloneId: 60 }, false],
  ])('%s is listed and restored as what it is', async (_, position, facts, isWrong) => {
    const archive = await withFault();
    const id = await backUp(archive, position, facts);
    expect(await listed({ from: archive.target.url })).toMatch(
      isWrong ? /wrong-data.*wrong data in f\.t/s : /complete/,
    );
    const result = await restore(archive, { beforeGtid: `${UUID}:${position + 1}` });
    expect(result).toEqual(isWrong ? expect.stringContaining(`${id} is a copy of node 2`) : id);
  });

  it('may be any backup until the cluster has decided which nodes are wrong', async () => {
    const archive = await withFault({ ...FAULT, wrong: [], isActive: true });
    await backUp(archive, 6);
    expect(await restore(archive)).toContain('is a copy of node 1');
  });

  it('gives way to an older one that leads to the same transactions, also if wrong data is accepted', async () => {
    const archive = await withFault();
    const right = await backUp(archive, 5);
    const wrong = await backUp(archive, 6, WRONG);
    for (const acceptWrongData of [false, true])
      expect(await restore(archive, { acceptWrongData })).toContain(`${right}\nStarting from backup ${right}.`);
    expect(await restore(archive, { backupId: wrong, acceptWrongData: true })).toContain(`${wrong}\nwarning:`);
  });

  it('is known from a later manifest without an archive, and no older backup replaces it in silence', async () => {
    const archive = emptyTarget();
    const right = await backUp(archive, 5);
    const wrong = await backUp(archive, 6, WRONG);
    const later = await backUp(archive, 8, { faults: { index: 100, list: [FAULT] } });
    expect(await restore(archive)).toBe(later);
    const refusal = await restore(archive, { backupId: wrong });
    expect(refusal).toContain(`Backup ${right} itself is right, but holds less.`);
    expect(refusal).toContain(`Backup ${later} is right`);
  });

  it('does not make pruning remove the last right one, or the archive that this needs', async () => {
    const archive = emptyTarget();
    for (const last of [2, 4, 6, 13]) await archiveUpTo(archive, last, [FAULT]);
    const [old, right] = [await backUp(archive, 2), await backUp(archive, 4)];
    const [wrong, newest] = [await backUp(archive, 5, WRONG), await backUp(archive, 6, WRONG)];
    expect(await pruneBackups(archive.target, null, { keep: 1 })).toMatchObject({
      removed: [old, wrong],
      kept: [right, newest],
    });
    expect(await restore(archive)).toContain(`${right}\nStarting`);
    onTestFinished(switchOff('the-last-right-backup-stays'));
    expect(await pruneBackups(archive.target, null, { keep: 1 })).toMatchObject({ removed: [right] });
  });
});

async function listed(flags: ListFlags): Promise<string> {
  let printed = '';
  const write = (text: string, done?: () => void): boolean => {
    printed += text;
    done?.();
    return true;
  };
  using _out = vi.spyOn(process.stdout, 'write').mockImplementation(write as typeof process.stdout.write);
  using _err = vi.spyOn(process.stderr, 'write').mockImplementation(write as typeof process.stderr.write);
  await backupList(flags);
  return printed;
}

it('a list without the key says that it knows too little', async () => {
  const archive = emptyTarget(SAMPLE_KEY);
  await backUp(archive, 6, { node: 2 });
  await archiveUpTo(archive, 13, [FAULT]);
  expect(await listed({ from: archive.target.url })).toMatch(/more backups may hold wrong data.*complete/s);
});

it('a verification tells the differences that the nodes had too from the others', () => {
  const [named, quoted, other] = ['`f`.`t`', '`f`.`a``b`', '`f`.`u`'].map((table) => ({ table, problem: 'differs' }));
  const compared = { differences: [named!, quoted!, other!], skipped: [] };
  expect(withKnownApart(compared, [{ ...FAULT, tables: ['f.t', 'f.a`b'] }])).toMatchObject({
    known: [named, quoted],
    differences: [other],
  });
});

describe('the stored faults', () => {
  const record = { index: 100, list: [FAULT] };
  function fixture(): Archive {
    const archive = emptyTarget(SAMPLE_KEY);
    cpSync(pathOf('test/fixtures/backup-faults-1'), archive.target.url, { recursive: true });
    return archive;
  }

  it('are read from the head, from their own file and from a manifest', async () => {
    const archive = fixture();
    expect([(await readHead(archive))?.faults, await readFaults(archive, [])]).toEqual([record, record]);
    const { backup, faults } = await planRestore({ ...archive, stop: { kind: 'end' }, acceptWrongData: true });
    expect([backup.manifest.cloneId, backup.manifest.faults, faults]).toEqual([50, record, [FAULT]]);
  });

  it('cannot be hidden by a change of an encrypted manifest', async () => {
    const archive = fixture();
    const name = 'backups/20260216T140000Z-0000/manifest.json';
    const { checksum: _, ...manifest } = JSON.parse(readFileSync(join(archive.target.url, name), 'utf8'));
    await archive.target.put(name, Buffer.from(manifestText({ ...manifest, cloneId: 60 })));
    expect(await restore(archive)).toContain('differs from its encrypted copy');
  });
});
