import { open } from 'node:fs/promises';
import { join } from 'node:path';
import { withDeadline } from '../../base/async.ts';
import { PhxError } from '../../base/errors.ts';
import type { Clock } from '../../base/ports.ts';
import type { Stall } from '../../mysqld/stalls/stall-news.ts';
import { stallText } from '../../mysqld/troubles.ts';
import { hasMajority } from '../status/status.ts';
import type { StatusCollector } from '../status/status-collector.ts';
import { readJournal } from './journal-file.ts';
import { lostMajorityText, type OutageCause } from './outage-cause.ts';

/** Describes why commits have stalled on this node, which is the master. */

/** A node or a disk that takes longer than this to answer would also hold up a commit. */
const ASK_MS = 300;
/** A failure of the store may come this long before commits are seen to wait. */
const FAILURE_BEFORE_MS = 2_000;
const EVENTS_MAX = 100;

type Surroundings = Readonly<{
  self: number;
  dataDir: string;
  collector: Pick<StatusCollector, 'collect'>;
  clock: Clock;
}>;

/** With 'pause', no process of this node ran. */
export async function causeOfStall(stall: Stall | 'pause', around: Surroundings): Promise<OutageCause> {
  const master = `the master, node ${around.self},`;
  if (stall === 'pause') return cause(`the machine of ${master} was frozen or overloaded`);
  const found = stall.kind === 'log' ? await whyNothingIsChosen(master, around) : null;
  if (found !== null) return found;
  // binlogsvr exits when it cannot write the log, as on a full disk.
  const recent =
    stall.kind === 'binlogsvr' ? await readJournal(around.dataDir, stall.since - FAILURE_BEFORE_MS, EVENTS_MAX) : [];
  const failure = recent.findLast(({ kind, what }) => kind === 'store' && what.startsWith('store failed'));
  if (failure === undefined) return cause(stallText(stall, around.self));
  return cause(`the disk of the replicated log on ${master} fails (${String(failure.facts['reason'])})`);
}

const cause = (text: string, majorityLost = false): OutageCause => ({ text, local: false, majorityLost });

async function whyNothingIsChosen(
  master: string,
  { collector, dataDir, clock }: Surroundings,
): Promise<OutageCause | null> {
  const [status, storeHangs] = await Promise.all([collector.collect(ASK_MS), hangs(join(dataDir, 'store'), clock)]);
  // A node that cannot even ask itself in time knows nothing about the others.
  if (status.voters.reachable === 0)
    return cause(`the machine of ${master} is overloaded, or its binlogsvr does not answer`);
  if (!hasMajority(status)) return cause(lostMajorityText(status), true);
  return storeHangs ? cause(`the disk of the replicated log on ${master} is stalled`) : null;
}

/** Syncing a directory needs its disk and changes nothing. */
function hangs(directory: string, clock: Clock): Promise<boolean> {
  const sync = async (): Promise<boolean> => {
    await using handle = await open(directory, 'r');
    await handle.sync();
    return false;
  };
  return withDeadline(clock, ASK_MS, 'sync the store', sync()).catch(
    (error: unknown) => error instanceof PhxError && error.code === 'TIMEOUT',
  );
}
