// Detects a mysqld that may have lost GTIDs by crashing during a binlog rotation.

import { instanceId } from '../../base/brands.ts';
import { ruleHolds } from '../../base/rules.ts';
import { parseEventHeader, parseGtidEvent } from '../../mysql/binlog/binlog-event.ts';
import { BINLOG_FILE_BYTES_MAX } from '../../mysql/binlog/binlog-file.ts';
import { GtidSet } from '../../mysql/gtid/gtid-set.ts';
import type { LogSource } from '../log/log-source.ts';
import type { AppendItem } from '../state/values.ts';

const READ_BYTES = 4 * 1024 * 1024;

/**
 * While mysqld rotates its binlog, it takes the newest GTIDs over from InnoDB and inserts them into mysql.gtid_executed
 * itself (Gtid_state::save_gtids_of_last_binlog_into_table in MySQL's source). If it crashes during that insert and its
 * binlog is then discarded, it holds the last transactions of that file without their GTIDs. Nothing tells this apart
 * from having lost them.
 *
 * Returns true if that may have happened to the mysqld with `serverId`: the last transaction that it lists is its own,
 * and behind it the log has more of the same binlog file, up to the size at which mysqld rotates.
 */
export async function mayLackGtidsOfRotation(source: LogSource, listed: GtidSet, serverId: number): Promise<boolean> {
  const { gtidSet: logged, members } = source.state;
  // A one-node cluster has no other node to clone from.
  if (members.length < 2 || !ruleHolds('crash-at-rotation-is-doubted')) return false;
  const executed = listed.intersect(logged);
  const start =
    (await source.sampleWhile(({ gtidSet, chunk }) => chunk === null && !executed.isSubsetOf(gtidSet))) ??
    (await source.sampleFor(null)).state;
  let ahead = executed.subtract(start.gtidSet);
  let isOwn = false;
  let lacksSome = false;
  for await (const item of itemsFrom(source, start.appliedIndex + 1)) {
    if (item.kind === 'file') {
      if (lacksSome) return false;
      continue;
    }
    if (!item.first || !logged.contains(item.gtid) || start.gtidSet.contains(item.gtid)) continue;
    const header = parseEventHeader(item.events);
    if (!ahead.isEmpty) {
      ahead = ahead.subtract(GtidSet.of(item.gtid));
      isOwn = header.serverId === serverId;
      continue;
    }
    if (!isOwn || header.serverId !== serverId) return false;
    if (executed.contains(item.gtid)) continue; // It is a refused duplicate.
    lacksSome = true;
    const { transactionLength } = parseGtidEvent(item.events.subarray(0, header.size));
    if (header.logPos - header.size + transactionLength >= BINLOG_FILE_BYTES_MAX) return true;
  }
  return false;
}

async function* itemsFrom(source: LogSource, first: number): AsyncGenerator<AppendItem> {
  const last = source.state.appliedIndex;
  for (let next = first; next <= last; ) {
    const entries = await source.readLog(instanceId(next), READ_BYTES);
    if (entries.length === 0) return;
    next += entries.length;
    for (const { value } of entries) if (value.kind === 'append') yield* value.items;
  }
}
