// Checks the position at which a client wants its dump to start, and finds a saved state close before it.

import { PhxError } from '../../../base/errors.ts';
import { GtidSet } from '../../../mysql/gtid/gtid-set.ts';
import type { LogSource } from '../../core/log/log-source.ts';
import type { ReplicatedState } from '../../core/state/state-types.ts';
import { type DumpStart, isBefore, NO_SUCH_FILE } from '../dump-stream.ts';
import { FILE_START, type LogFile, type LogFiles } from './log-files.ts';

export type StartContext = Readonly<{
  source: LogSource;
  files: LogFiles;
  /** Waits until this node has applied everything that any node has. Rejects with a retryable PhxError. */
  barrier: () => Promise<void>;
}>;

type FileStart = Extract<DumpStart, { kind: 'file' }>;

/** A file without transactions holds only its format description and its list of earlier GTIDs. */
const HEADER_BYTES_MAX = 1024;

/**
 * Returns the start with which to open the stream. A client may come from a node that is further ahead, so a position
 * beyond the end of the log is refused only after a barrier.
 * @throws PhxError PURGED, with MySQL's message, if the position is not in the log
 */
export async function checkedStart(context: StartContext, start: DumpStart, clientUuid = ''): Promise<DumpStart> {
  if (start.kind === 'file') return start.name === '' ? start : { ...start, from: await stateBefore(context, start) };
  if (unknownOf(start.has, context.source.state, clientUuid).isEmpty) return start;
  await context.barrier();
  const unknown = unknownOf(start.has, context.source.state, clientUuid);
  if (unknown.isEmpty) return start;
  throw new PhxError('PURGED', `Replica has more GTIDs than the source has. The cluster never committed '${unknown}'`);
}

/**
 * The client's GTIDs that the log lacks although they carry the UUID of one of its masters. The client would skip the
 * transactions that get these GTIDs later. Any other UUID is the client's own business, as in MySQL. So is the
 * client's own UUID, which is in the log if the cluster was once its standby.
 */
function unknownOf(has: GtidSet, { gtidSet, baseline }: ReplicatedState, clientUuid: string): GtidSet {
  const beyond = has.subtract(gtidSet);
  if (beyond.isEmpty) return beyond;
  const masters = gtidSet
    .subtract(GtidSet.parse(baseline?.gtidSet ?? ''))
    .sids()
    .filter((sid) => sid !== clientUuid);
  return beyond.intersect(GtidSet.parse(masters.map((sid) => `${sid}:1-${Number.MAX_SAFE_INTEGER - 1}`).join(',')));
}

async function stateBefore({ source, files, barrier }: StartContext, start: FileStart): Promise<ReplicatedState> {
  const find = async (): Promise<LogFile | undefined> => (await files.list()).find(({ name }) => name === start.name);
  let file = await find();
  const { file: last } = source.state;
  const mayFollow = /^\d+-./.test(start.name) && (last === null || !isBefore(start, last.epoch, last.name));
  if (mayFollow && (file === undefined || start.position > (file.end ?? FILE_START))) {
    await barrier();
    file = await find();
  }
  if (file === undefined) throw new PhxError('PURGED', NO_SUCH_FILE);
  const begin = await files.begin();
  // If all transactions of the file are purged, its size is unknown. The stream then judges by the next transaction.
  const size = file.end ?? (file.instance <= begin.appliedIndex ? Number.POSITIVE_INFINITY : HEADER_BYTES_MAX);
  if (start.position > size) {
    throw new PhxError('PURGED', 'Client requested source to start replication from position > file size');
  }
  const { instance } = file;
  const isEarlyEnough = async (state: ReplicatedState): Promise<boolean> => {
    if (state.appliedIndex < instance) return true;
    const at = await files.lastOf(state);
    return at?.name === start.name && at.end !== null && at.end <= start.position;
  };
  const current = source.state;
  if (await isEarlyEnough(current)) return current;
  let best = await files.sampleUpTo(instance - 1);
  for (let low = Math.max(instance, begin.appliedIndex + 1), high = current.appliedIndex - 1; low <= high;) {
    const middle = Math.floor((low + high) / 2);
    const sample = await files.sampleUpTo(middle);
    if (sample.appliedIndex < low) low = middle + 1;
    else if (await isEarlyEnough(sample)) [best, low] = [sample, middle + 1];
    else high = sample.appliedIndex - 1;
  }
  return best;
}
