import { schedulingOf } from '../../../base/system/process-work.ts';
import { nodeList } from '../../../base/text/wording.ts';
import { lastFailover, lastFailoverText } from '../../../observe/status/last-failover.ts';
import { takesWrites } from '../../../observe/status/status.ts';
import { type Collected, STATUS_TIMEOUT_MS } from '../../../observe/status/status-collector.ts';
import { isCallerTooBusy } from '../../../observe/status/unasked.ts';
import { verdictOf } from '../../../observe/status/verdict.ts';
import type { ClusterClient } from '../../cluster-client.ts';
import { paintFor, print, printJson, say, worded } from '../../output.ts';
import { whereFlag } from '../../program-flags.ts';
import { statusText } from '../../status-text.ts';

// `phxsql status`: polls the nodes and prints the state of the cluster.

export type StatusOptions = Readonly<{
  json?: true;
  lastFailover?: true;
  dir: string;
  config?: string;
  timeout?: number;
}>;

/** The command answers within 2 s, so the time that a busy machine took to start it is taken from the nodes' time. */
const ASKING_ENDS_MS = 1700;
const ASKING_MS_MIN = 400;
/** The time for a second poll, if this machine was too busy for the first. */
const BUSY_MS_MAX = 5000;

/** `phxsql status`: exits with 0 if a master accepts writes, and with 1 otherwise. */
export async function showStatus(cluster: ClusterClient, flags: StatusOptions): Promise<number> {
  cluster.reopen({ patienceMs: (flags.timeout ?? 0) * 1000 });
  const timeoutMs = flags.timeout === undefined ? askingMs() : flags.timeout * 1000;
  const busyBefore = ownBusyMs();
  const first = await cluster.poll(timeoutMs);
  const busy = flags.timeout === undefined && isCallerTooBusy(first.replies, (ownBusyMs() - busyBefore) / timeoutMs);
  const { status: shown, replies } = busy ? await cluster.poll(BUSY_MS_MAX) : first;
  if (flags.lastFailover) return await showLastFailover(replies, flags.json === true);
  const where = whereFlag(flags);
  if (flags.json) await printJson({ ...shown, verdict: verdictOf(shown, where) });
  else await print(statusText(shown, paintFor(process.stdout), where));
  return takesWrites(shown) ? 0 : 1;
}

/** Returns how long this command has run or waited for a core. */
function ownBusyMs(): number {
  const { ranMs, waitedMs } = schedulingOf(process.pid);
  return ranMs + waitedMs;
}

function askingMs(): number {
  return Math.max(ASKING_MS_MIN, Math.min(STATUS_TIMEOUT_MS, ASKING_ENDS_MS - performance.now()));
}

/** `phxsql status --last-failover`: exits with 1 if no node remembers one. */
async function showLastFailover(replies: Collected['replies'], json: boolean): Promise<number> {
  const silent = [...replies].flatMap(([node, reply]) => ('error' in reply ? [node] : [])).sort((a, b) => a - b);
  if (silent.length > 0)
    say(`warning: This may be incomplete or out of date, because ${nodeList(silent)} did not answer.`);
  const last = lastFailover(replies);
  if (json) await printJson(last);
  else await print(worded(lastFailoverText(last)));
  return last === null ? 1 : 0;
}
