import { delay } from '../../base/async.ts';
import { unprovedText } from '../../base/check/proof.ts';
import { PhxError, reasonOf } from '../../base/errors.ts';
import type { Clock } from '../../base/ports.ts';
import { systemClock } from '../../base/system/system-clock.ts';
import { durationText } from '../../base/text/wording.ts';
import { rpcAddress } from '../../base/topology.ts';
import { endedLines } from '../../binlogsvr/drain/ended-sessions.ts';
import { createBinlogsvrClient } from '../../proto/binlogsvr-client.ts';
import type { DrainResult, SwitchoverOutcome, View } from '../../proto/binlogsvr-types.ts';
import { type LastFailover, lastFailover } from './last-failover.ts';
import type { ClusterStatus, NodeState } from './status.ts';
import type { StatusCollector, StatusSource } from './status-collector.ts';
import { aftermath, announceRepair, differenceWarning } from './switchover-notes.ts';

// This file asks the master for a switchover and waits for the result.

const POLL_MS = 100;
/** If the successor takes longer, it may have failed, and the other nodes are asked too. */
const OPENING_MS_MAX = 1000;
/** A busy machine may take longer to answer than `phxsql status` waits. */
const FIRST_MS_MAX = 5_000;
/** How many nodes are asked at most, when each refers to another. */
const ASKED_MAX = 3;
/** How long to wait for the first write, which never comes on an idle cluster. */
const TIMELINE_MS_MAX = 1500;
/** By then a switchover whose call was cancelled has usually been called off, or is done. */
const CALLED_OFF_MS_MAX = 3000;

export type SwitchoverResult = Readonly<{
  result: 'done' | 'refused' | 'unknown';
  reason: string;
  /** Set if the new master's data is known to differ from that of the master before. */
  warning?: string;
  /** The master before, and the master afterwards as far as that is known. 0 means none. */
  from: number;
  to: number;
  epoch: number;
  /** The time from the request until the new master accepted writes. */
  tookMs: number;
  /** The steps as both nodes report them, or null if neither has yet. */
  timeline: LastFailover | null;
  /** Null if it did not get as far as ending sessions. */
  drain: DrainResult | null;
  /** The nodes whose mysqld was killed or has crashed meanwhile. It is absent if there are none. */
  killed?: readonly number[];
}>;

/**
 * With `force`, the master switches over even if it may hold writes that are not in the log. With `expectsRestarts`, a
 * restart of mysqld is part of the plan and gets no warning.
 */
export type SwitchoverTerms = Readonly<{
  drainMs?: number | undefined;
  force?: boolean | undefined;
  /** How long the master may wait for the proof of a successor, on top of the timeout. */
  proofMs?: number | undefined;
  expectsRestarts?: true;
}>;

/** `signal` calls the switchover off, unless the master has begun to close its mysqld. */
type Caller = Readonly<{ clock: Clock; connect: typeof createBinlogsvrClient; signal?: AbortSignal }>;

export function switchoverText({ result, reason, from, to, tookMs }: SwitchoverResult): string {
  if (result === 'done') return `Node ${to} has taken over from node ${from} as master, in ${durationText(tookMs)}.`;
  // The master says so for the other commands that switch over, such as `member remove`.
  const why = reason.replace(/^nothing was done: /, '');
  if (result === 'refused') return `The switchover was not done, and node ${from} is still the master: ${why}`;
  return `The result of the switchover is not known yet: ${reason}`;
}

/**
 * Asks the master to switch over to node `to`, or to the replica with the least lag if that is 0, and waits for the
 * result.
 * @throws PhxError NO_MASTER
 */
export async function requestSwitchover(
  source: StatusSource,
  collector: StatusCollector,
  to: number,
  timeoutMs: number,
  progress: (line: string) => void,
  terms: SwitchoverTerms = {},
  caller: Caller = { clock: systemClock, connect: createBinlogsvrClient },
): Promise<SwitchoverResult> {
  const { clock, signal } = caller;
  const onlooker = { collector, clock, before: await collector.poll(FIRST_MS_MAX), progress };
  const before = onlooker.before.status;
  if (signal?.aborted) progress('No switchover was begun.');
  signal?.throwIfAborted();
  if (before.master === null) {
    throw new PhxError('NO_MASTER', `Cannot switch over, because there is no master: ${before.writesStopped}`, {
      hint: 'Run `phxsql status` to see what to do.',
    });
  }
  const began = clock.now();
  progress(`Asking the master, node ${before.master}, to switch over${to === 0 ? '' : ` to node ${to}`}.`);
  const { nodes: unproved = [], tables = [], count = 0 } = before.check?.unproved ?? {};
  const isAwaited = ({ id }: NodeState): boolean =>
    id === before.master || unproved.includes(id) || (to !== 0 && id !== to);
  if (count > 0 && before.nodes.every(isAwaited))
    progress(`The next master is first compared with node ${before.master} in ${unprovedText(tables, count)}.`);
  let drain: DrainResult | null = null;
  const end = async (
    result: SwitchoverResult['result'],
    reason: string,
    now: Readonly<{ to: number; epoch: number }>,
  ): Promise<SwitchoverResult> => {
    const tookMs = Math.round(clock.now() - began);
    const timeline = result === 'done' && !signal?.aborted ? await awaitTimeline(collector, clock, now.epoch) : null;
    const isHarmless = terms.expectsRestarts || (result === 'refused' && drain === null);
    const harm = isHarmless || signal?.aborted ? {} : await aftermath(onlooker);
    const warning = await differenceWarning(onlooker, now.to);
    return { result, reason, from: before.master ?? 0, ...now, tookMs, timeline, drain, ...warning, ...harm };
  };
  let outcome: SwitchoverOutcome;
  const answered = new AbortController();
  // The switchover does not depend on this message.
  announceRepair(onlooker, answered.signal).catch(() => {});
  try {
    outcome = await ask(source, before, to, timeoutMs, before.master, terms, caller).finally(() => answered.abort());
  } catch (error) {
    if (signal?.aborted) return await end(...(await afterCancellation(collector, clock, before)));
    const now = await collector.collect();
    return await end('unknown', reasonOf(error), { to: now.master ?? 0, epoch: now.epoch });
  }
  const now = { to: outcome.master, epoch: outcome.epoch };
  drain = outcome.drain ?? null;
  for (const line of endedLines(drain)) progress(line);
  if (!outcome.accepted) return await end('refused', outcome.reason, now);
  progress(`Node ${outcome.master} is elected, and is opening for writes.`);
  // The time in which the master let its sessions go does not count.
  const deadline = clock.now() + timeoutMs;
  await untilOpened(collector, outcome, Math.min(OPENING_MS_MAX, deadline - clock.now()));
  const status = await serving(collector, caller, outcome.epoch, deadline);
  if (status.master === outcome.master) return await end('done', '', now);
  const reason = status.nodes.find(({ id }) => id === outcome.master)?.reason ?? '';
  return await end('unknown', `node ${outcome.master} was elected but does not accept writes yet: ${reason}`, now);
}

/** The master cannot answer a cancelled call. Its switchover is over when it neither drains nor asks a successor. */
async function afterCancellation(
  collector: StatusCollector,
  clock: Clock,
  before: ClusterStatus,
): Promise<[SwitchoverResult['result'], string, { to: number; epoch: number }]> {
  for (const deadline = clock.now() + CALLED_OFF_MS_MAX; ;) {
    await delay(clock, POLL_MS);
    const { status, replies } = await collector.poll();
    const now = { to: status.master ?? 0, epoch: status.epoch };
    const goesOn = replies.values().some((reply) => 'status' in reply && isInSwitchover(reply.status.view));
    if (status.master !== null && status.master !== before.master) return ['done', '', now];
    if (status.master !== null && !goesOn) return ['refused', 'it was called off.', now];
    if (clock.now() >= deadline) return ['unknown', 'the master has not called it off, so it goes on.', now];
  }
}

const isInSwitchover = ({ drain, drainNotice, membership }: View): boolean =>
  Boolean(drain || drainNotice || membership?.takesOver);

async function ask(
  source: StatusSource,
  { nodes }: ClusterStatus,
  to: number,
  timeoutMs: number,
  master: number,
  { drainMs, force, proofMs }: SwitchoverTerms,
  { connect, signal }: Caller,
): Promise<SwitchoverOutcome> {
  let node = master;
  for (let asked = 1; ; asked += 1) {
    const rpc = nodes.find(({ id }) => id === node)?.rpc;
    if (rpc === undefined)
      throw new PhxError('NO_MASTER', `Cannot switch over: the address of node ${node} is not known.`);
    await using client = connect(rpcAddress({ host: rpc.host, rpc: rpc.port }), source.security, node);
    const outcome = await client.switchover(to, timeoutMs, drainMs, force, signal, proofMs);
    if (outcome.accepted || outcome.ask === 0 || asked === ASKED_MAX) return outcome;
    node = outcome.ask;
  }
}

/** Waits for the successor's own news, because asking every node for its status would delay the promotion. */
async function untilOpened(
  collector: StatusCollector,
  { master, epoch }: SwitchoverOutcome,
  ms: number,
): Promise<void> {
  await collector.each(async (client, node) => {
    if (node !== master) return;
    for await (const view of client.subscribe(AbortSignal.timeout(Math.max(0, Math.ceil(ms))))) {
      if (view.epoch > epoch || (view.epoch === epoch && (!view.open || view.agent?.servingWrites))) return;
    }
  });
}

async function serving(
  collector: StatusCollector,
  { clock, signal }: Caller,
  epoch: number,
  deadline: number,
): Promise<ClusterStatus> {
  for (;;) {
    // The clients that have waited for the new master go first.
    await delay(clock, POLL_MS);
    const status = await collector.collect();
    if ((status.master !== null && status.epoch >= epoch) || clock.now() >= deadline || signal?.aborted) return status;
  }
}

/** The timelines arrive with the agents' next reports, and the first write, if there is one, a little later. */
async function awaitTimeline(collector: StatusCollector, clock: Clock, epoch: number): Promise<LastFailover | null> {
  const deadline = clock.now() + TIMELINE_MS_MAX;
  for (;;) {
    const last = lastFailover((await collector.ask()).replies);
    const whole = last?.epoch === epoch && last.from !== 0 && last.toFirstWriteMs !== null;
    if (whole || clock.now() >= deadline) return last?.epoch === epoch ? last : null;
    await delay(clock, POLL_MS);
  }
}
