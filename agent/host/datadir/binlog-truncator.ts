// Truncates the binlog files as mysqld/datadir/binlog-truncation.ts has planned.

import { open, readdir, rename, rm } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import type { Logger } from '../../../base/ports.ts';
import {
  exists,
  isMissing,
  makePrivateDirectory,
  parseDurable,
  readIfThere,
  removeDurably,
  syncDirectory,
  writeDurably,
} from '../../../base/system/durable-file.ts';
import { EVENT_FLAG_IN_USE } from '../../../mysql/binlog/binlog-event.ts';
import { isUuid } from '../../../mysql/gtid/gtid.ts';
import { GtidSet } from '../../../mysql/gtid/gtid-set.ts';
import { type BinlogIndex, binlogPath } from '../../../mysqld/datadir/binlog-index.ts';
import type { TruncationPlan } from '../../../mysqld/datadir/binlog-truncation.ts';
import { writeServerUuid } from './server-uuid.ts';

/** At most this much of a truncated tail is kept for the operator, and only for the last few truncations. */
export const ASIDE_BYTES_MAX = 64 * 1024 * 1024;
export const ASIDE_FILES_MAX = 8;
const COPY_BYTES = 1 << 20;
/** The offset of the first event's flags: 4 bytes of magic, then 17 bytes into the event's header. */
const FLAGS_OFFSET = 4 + 17;

export type TruncationPaths = Readonly<{ plan: string; autoCnf: string; truncatedDir: string; removed: string }>;

/** Named so that tests can stop after each of them. */
export const TRUNCATION_STEPS = ['plan', 'aside', 'uuid', 'note', 'index', 'truncate', 'delete', 'done'] as const;
export type TruncationStep = (typeof TRUNCATION_STEPS)[number];

export type TruncationOptions = Readonly<{
  paths: TruncationPaths;
  log: Logger;
  afterStep?: (step: TruncationStep) => void;
}>;

/** Writes the plan to disk and carries it out. mysqld must be dead and reaped. */
export async function truncate(plan: TruncationPlan, options: TruncationOptions): Promise<void> {
  await writeDurably(options.paths.plan, `${JSON.stringify(plan, null, 2)}\n`);
  options.afterStep?.('plan');
  await perform(plan, options);
}

/**
 * Finishes an interrupted truncation, and returns true if there was one. A truncation never removes the file that it shortens. So if
 * that file is missing, the plan belongs to a data directory that has since been replaced, and is dropped.
 */
export async function finishTruncation(options: TruncationOptions): Promise<boolean> {
  const { paths, log } = options;
  const text = await readIfThere(paths.plan);
  if (text === null) return false;
  const plan = parsePlan(text, paths.plan);
  const last = plan.keep.at(-1);
  if (last !== undefined && !(await exists(binlogPath({ path: plan.index, lines: plan.keep }, last)))) {
    log.warn('dropped an unfinished binlog truncation that belongs to another data directory', { file: last });
    await removeDurably(paths.plan);
    return false;
  }
  log.warn('finishing an interrupted binlog truncation', { plan: paths.plan });
  await perform(plan, options);
  return true;
}

async function perform(plan: TruncationPlan, { paths, log, afterStep }: TruncationOptions): Promise<void> {
  const index: BinlogIndex = { path: plan.index, lines: plan.keep };
  const last = plan.keep.at(-1);
  const lastPath = last === undefined ? null : binlogPath(index, last);

  if (plan.aside !== null) await keepAside(plan, index, plan.aside);
  afterStep?.('aside');

  if (plan.serverUuid !== null) await writeServerUuid(paths.autoCnf, plan.serverUuid);
  afterStep?.('uuid');

  if (plan.gtids !== undefined && plan.gtids !== '') {
    const removed = GtidSet.parse(plan.gtids).union(await readRemoved(paths.removed));
    await writeDurably(paths.removed, `${removed}\n`);
  }
  afterStep?.('note');

  await writeDurably(plan.index, plan.keep.map((line) => `${line}\n`).join(''), 0o640);
  // An older copy of the index beside it must not come back (see readBinlogIndex).
  await rm(`${plan.index}_crash_safe`, { force: true });
  afterStep?.('index');

  if (lastPath !== null) await shorten(lastPath, plan.length);
  afterStep?.('truncate');

  for (const line of plan.drop) await rm(binlogPath(index, line), { force: true });
  await syncDirectory(dirname(plan.index));
  afterStep?.('delete');

  await removeDurably(paths.plan);
  log.event('recovery', 'truncated the binlog', {
    file: last ?? null,
    length: plan.length,
    dropped: plan.drop,
    transactions: plan.transactions,
    first: plan.firstGtid,
    reason: plan.reason,
    serverUuid: plan.serverUuid,
    aside: plan.aside,
  });
  afterStep?.('done');
}

/**
 * Returns the GTIDs that were truncated and that mysqld is not yet known to have rolled back. The file is in the data
 * directory, so that it disappears when that data is replaced.
 */
export async function readRemoved(path: string): Promise<GtidSet> {
  return GtidSet.parse(((await readIfThere(path)) ?? '').trim());
}

async function shorten(path: string, length: number | null): Promise<void> {
  const file = await open(path, 'r+');
  try {
    if (length !== null && (await file.stat()).size > length) await file.truncate(length);
    const flags = Buffer.alloc(1);
    await file.read(flags, 0, 1, FLAGS_OFFSET);
    // The event's checksum is computed with this flag cleared, so it stays valid.
    flags.writeUInt8(flags.readUInt8() | EVENT_FLAG_IN_USE);
    await file.write(flags, 0, 1, FLAGS_OFFSET);
    await file.sync();
  } finally {
    await file.close();
  }
}

/** Saves up to ASIDE_BYTES_MAX of the bytes that are truncated. It does nothing if they are already saved, or gone. */
async function keepAside(plan: TruncationPlan, index: BinlogIndex, aside: string): Promise<void> {
  if (await exists(aside)) return;
  await makePrivateDirectory(dirname(aside));
  const last = plan.keep.at(-1);
  const pieces = plan.drop.map((line) => ({ path: binlogPath(index, line), from: 0 }));
  if (last !== undefined && plan.length !== null) pieces.unshift({ path: binlogPath(index, last), from: plan.length });
  const fresh = `${aside}.new`;
  const target = await open(fresh, 'w', 0o600);
  let left = ASIDE_BYTES_MAX;
  try {
    const buffer = Buffer.allocUnsafe(COPY_BYTES);
    for (const { path, from } of pieces) {
      const source = await open(path, 'r').catch((error: unknown) => {
        if (isMissing(error)) return null;
        throw error;
      });
      if (source === null) continue;
      try {
        for (let offset = from; left > 0;) {
          const { bytesRead } = await source.read(buffer, 0, Math.min(buffer.length, left), offset);
          if (bytesRead === 0) break;
          await target.write(buffer, 0, bytesRead);
          offset += bytesRead;
          left -= bytesRead;
        }
      } finally {
        await source.close();
      }
    }
    await target.sync();
  } finally {
    await target.close();
  }
  await rename(fresh, aside);
  const older = (await readdir(dirname(aside))).filter((name) => name.endsWith('.bin')).sort(); // The names are timestamps.
  for (const name of older.slice(0, -ASIDE_FILES_MAX)) await rm(join(dirname(aside), name), { force: true });
  await syncDirectory(dirname(aside));
}

function parsePlan(text: string, path: string): TruncationPlan {
  const strings = (list: unknown): boolean => Array.isArray(list) && list.every((item) => typeof item === 'string');
  return parseDurable<TruncationPlan>(text, {
    path,
    what: 'truncation plan',
    remedy: 'check the binlog by hand before you remove this file',
    sound: (plan) =>
      plan?.version === 1 &&
      typeof plan.index === 'string' &&
      strings(plan.keep) &&
      strings(plan.drop) &&
      (plan.length === null || Number.isSafeInteger(plan.length)) &&
      (plan.serverUuid === null || isUuid(plan.serverUuid)),
  });
}
