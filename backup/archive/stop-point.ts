// Reads the flags that say where a restore stops, and what it leaves out.

import { PhxError } from '../../base/errors.ts';
import { formatGtid, type Gtid, parseGtid } from '../../mysql/gtid/gtid.ts';
import { GtidSet } from '../../mysql/gtid/gtid-set.ts';
import { exactTime, parseTime } from './typed-time.ts';

/** A restore to a time stops before the first transaction that committed later. */
export type StopPoint =
  | Readonly<{ kind: 'end' }>
  | Readonly<{ kind: 'time'; ms: number }>
  | Readonly<{ kind: 'backup'; gtids: GtidSet }>
  | Readonly<{ kind: 'to-gtid' | 'before-gtid'; gtid: Gtid }>;

export type StopFlags = Readonly<{
  toTime?: string | undefined;
  toGtid?: string | undefined;
  beforeGtid?: string | undefined;
}>;

/** `note` tells the operator where the restore will stop. @throws PhxError CONFIG_INVALID */
export function parseStopPoint(
  { toTime, toGtid, beforeGtid }: StopFlags,
  nowMs: number = Date.now(),
): Readonly<{ stop: StopPoint; note: string }> {
  if ([toTime, toGtid, beforeGtid].filter((flag) => flag !== undefined).length > 1) {
    throw new PhxError('CONFIG_INVALID', 'Give only one of --to-time, --to-gtid and --before-gtid.');
  }
  if (toTime !== undefined) {
    const { ms, note } = parseTime(toTime, nowMs);
    return { stop: { kind: 'time', ms }, note };
  }
  let stop: StopPoint = { kind: 'end' };
  if (toGtid !== undefined) stop = { kind: 'to-gtid', gtid: oneGtid(toGtid) };
  if (beforeGtid !== undefined) stop = { kind: 'before-gtid', gtid: oneGtid(beforeGtid) };
  return { stop, note: `The restore stops ${stopText(stop)}.` };
}

export function stopText(stop: StopPoint): string {
  if (stop.kind === 'end') return 'at the end of the archive';
  if (stop.kind === 'backup') return 'where a later backup begins';
  if (stop.kind === 'time') return `at ${exactTime(stop.ms)}`;
  return `${stop.kind === 'to-gtid' ? 'after' : 'before'} ${formatGtid(stop.gtid)}`;
}

/** Reads the values of --skip-gtid. @throws PhxError CONFIG_INVALID */
export function parseSkipped(texts: readonly string[] = []): GtidSet {
  return texts.reduce((all, text) => all.union(gtidsIn(text)), GtidSet.EMPTY);
}

function gtidsIn(text: string): GtidSet {
  try {
    return GtidSet.parse(unquoted(text));
  } catch {
    throw new PhxError('CONFIG_INVALID', `'${text}' is not a set of GTIDs.`, {
      hint: 'A set looks like 3e11fa47-71ca-11e1-9e33-c80aa9429562:23:40-42. The failed restore names the one to give.',
    });
  }
}

const unquoted = (text: string): string => text.trim().replaceAll(/^['"]|['"]$/g, '');

function oneGtid(text: string): Gtid {
  try {
    return parseGtid(unquoted(text));
  } catch {
    throw new PhxError('CONFIG_INVALID', `'${text}' is not the GTID of one transaction.`, {
      hint: 'A GTID looks like 3e11fa47-71ca-11e1-9e33-c80aa9429562:23. `phxsql log search` finds it.',
    });
  }
}
