// Tells the operator what happens around a switchover: why it waits, and what it has done to the nodes.

import { delay } from '../../base/async.ts';
import { differingFrom, isAlarm } from '../../base/check/check-state.ts';
import type { Clock } from '../../base/ports.ts';
import { sentence } from '../../base/text/wording.ts';
import { differenceText } from './data/check-status.ts';
import type { Reply } from './reply.ts';
import type { ClusterStatus } from './status.ts';
import type { StatusCollector } from './status-collector.ts';

const POLL_MS = 100;
/** Most switchovers have ended by then, and a status request would only delay them. */
const WATCH_EVERY_MS = 3000;
/** The former master has usually become a replica by then. */
const FOLLOWS_MS_MAX = 1500;

type Poll = Readonly<{ status: ClusterStatus; replies: ReadonlyMap<number, Reply> }>;

/** `before` is from before the request. */
export type Onlooker = Readonly<{
  collector: StatusCollector;
  clock: Clock;
  before: Poll;
  progress: (line: string) => void;
}>;

/** Says once that a repair is under way, because a switchover may wait minutes for it. It ends when `signal` fires. */
export async function announceRepair({ collector, clock, progress }: Onlooker, signal: AbortSignal): Promise<void> {
  for (;;) {
    await delay(clock, WATCH_EVERY_MS, signal).catch(() => {});
    if (signal.aborted) return;
    const { check } = await collector.collect();
    const difference = check?.differences.find(isAlarm);
    if (signal.aborted || difference === undefined || check?.repair?.state !== 'automatic') continue;
    const what = sentence(differenceText(difference, check.repair.right[0] ?? 0));
    return progress(`${what} The cluster is repairing that, and the switchover waits for a node with the right data.`);
  }
}

/** Returns a warning if the data of `node` still differs from that of the former master. */
export async function differenceWarning({ collector, before }: Onlooker, node: number): Promise<{ warning?: string }> {
  const { master, check } = before.status;
  if (master === null || !check?.differing.includes(node)) return {};
  const differences = (await collector.collect()).check?.differences ?? check.differences;
  if (!differingFrom(differences, master).includes(node)) return {};
  return {
    warning: `The data of node ${node} differs from that of node ${master}. Run \`phxsql status\` to see where.`,
  };
}

/** Says which mysqlds have not survived, and why the former master is not a replica yet. */
export async function aftermath({
  collector,
  clock,
  before,
  progress,
}: Onlooker): Promise<{ killed?: readonly number[] }> {
  for (const deadline = clock.now() + FOLLOWS_MS_MAX; ; await delay(clock, POLL_MS)) {
    const now = await collector.poll();
    const { nodes } = now.status;
    const killed = nodes.flatMap(({ id, reachable, pids }) => {
      const pid = before.status.nodes.find((node) => node.id === id)?.pids.mysqld;
      return reachable && pid && pids.mysqld !== pid && !hasCloned(id, before, now) ? id : [];
    });
    const late = nodes.find(
      ({ id, state }) => id === before.status.master && state === 'recovering' && !killed.includes(id),
    );
    if (late !== undefined && clock.now() < deadline) continue;
    if (late !== undefined) progress(`Node ${late.id} does not serve yet: ${late.reason}.`);
    for (const id of killed)
      progress(`warning: The mysqld of node ${id} was killed or has crashed meanwhile. \`phxsql events\` says why.`);
    return killed.length === 0 ? {} : { killed };
  }
}

/** A re-clone replaces mysqld on purpose. */
function hasCloned(node: number, before: Poll, now: Poll): boolean {
  const [earlier, later] = [before, now].map(({ replies }) => {
    const reply = replies.get(node);
    return reply && 'status' in reply ? reply.status.view.agent : null;
  });
  const cloneId = later?.reclone?.cloneId ?? 0;
  return Boolean(earlier?.cloneBase || later?.cloneBase) || (cloneId !== 0 && cloneId !== earlier?.reclone?.cloneId);
}
