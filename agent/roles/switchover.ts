// Runs the master's side of a switchover on its mysqld.

import { delay } from '../../base/async.ts';
import { reasonOf } from '../../base/errors.ts';
import { ruleHolds } from '../../base/rules.ts';
import type { Probe } from '../../mysqld/mysqld-admin.ts';
import { relate } from '../mysqld/mysqld-watch.ts';
import type { AgentContext } from '../shared/context.ts';
import { MysqldUnsafeError } from '../shared/errors.ts';
import { follow, probeOf, quiesce, releaseEpoch, untilNoCommitWaits, within } from './demotion.ts';
import { stopEvents } from './event-pause.ts';
import { progressOfMysqld } from './progress.ts';
import { openStatements, untilFirstWrite } from './promotion.ts';
import { awaitRollbacks, closeAsPlanned } from './rollbacks.ts';

/** Proxies that do not drain need about this long to stop sending new sessions here. Their open sessions keep writing. */
const PROXIES_MS = 100;
const REPORT_MS_MAX = 500;
const READ_ONLY_MS_MAX = 2_500;
/** The time that running commits get to reach the log after super_read_only is on. */
const DRAIN_MS_MAX = 1_500;
const DRAIN_POLL_MS = 5;
/** Half of this is for the successor to execute the rest, and half for the log. */
const TRANSFER_MS_MAX = 4_000;
const OPEN_MS_MAX = 5_000;

export type SwitchoverOrder = Readonly<{ id: number; epoch: number; to: number }>;

/** What the master has closed already. Writes that it refuses stay refused if the switchover is undone. */
export type Closed = Readonly<{ eventsAreStopped?: boolean; refusesWrites?: boolean }>;

/** '' if the epoch is over. Otherwise the reason why the switchover was undone and this node is still master. */
export type UndoReason = string;

/**
 * Runs the master's side of a planned switchover. mysqld stays up and becomes a replica of its successor.
 *
 *   RW ports closed ─► sessions closed, none can be opened ─► super_read_only on ─► nothing waits, log = executed
 *     ─► Transfer, once the successor has executed all ──accepted──► replica (read once every bound of the lease ran out)
 *     │          │ refused                             └─unknown───► release: of the two the log takes one ─► replica
 *     └─ failed ─┴─► undone: open again, master as before
 *
 * super_read_only comes after the transfer if only the rollback of a killed statement is in its way (rollbacks.ts).
 * Once a transfer may be in the log, there is no way back (docs/SCHEDULES.md 7, 8, 15).
 *
 * @throws MysqldUnsafeError if mysqld has to be killed
 */
export async function switchOver(
  context: AgentContext,
  order: SwitchoverOrder,
  { eventsAreStopped = false, refusesWrites = false }: Closed = {},
  beforeTransfer: () => Promise<void> = async () => {},
): Promise<UndoReason> {
  const { log, options, clock, timeline, views } = context;
  const { epoch, to } = order;
  timeline.former.mark('asked');
  context.become('demoting', `switchover to node ${to} in progress`);
  log.info('starting a switchover', order);
  const reported = within(context, REPORT_MS_MAX, context.expose({ servingWrites: false }));
  let isRollingBack = false;
  try {
    if (!eventsAreStopped) await stopEvents(context);
    if (!views.view?.allProxiesDrain) await reported.then(() => delay(clock, PROXIES_MS));
    timeline.former.mark('closing');
    if (ruleHolds('transfer-after-closing')) {
      isRollingBack = (await closeAsPlanned(context, READ_ONLY_MS_MAX)) === 'rolling back';
      const probe = await untilNoCommitWaits(context, DRAIN_MS_MAX);
      timeline.former.mark('closed');
      await drained(context, probe);
      await beforeTransfer();
      timeline.former.mark('drained');
    }
  } catch (error) {
    return await undo(context, order, refusesWrites, reasonOf(error));
  }
  let end = `switchover to node ${to} completed`;
  let successorWrites = Promise.resolve();
  const outcome = await options.client.transfer(epoch, to, TRANSFER_MS_MAX).catch(reasonOf);
  if (typeof outcome === 'string') {
    log.warn('the outcome of the switchover is unknown, so the log will decide', { ...order, reason: outcome });
    if (!ruleHolds('no-way-back-from-a-transfer')) return await undo(context, order, refusesWrites, outcome);
    await releaseEpoch(context, epoch);
    timeline.former.mark('released');
    end = `stepped down as master: ${outcome}`;
  } else {
    if (!outcome.accepted) return await undo(context, order, refusesWrites, outcome.reason);
    timeline.former.mark('transferred');
    log.info('the switchover has completed', { ...order, instance: outcome.instance });
    // This node's disk votes for the successor's first values. The first append only names the binlog file.
    successorWrites = untilFirstWrite(context, epoch + 1, outcome.appendSeq + 1);
  }
  timeline.former.finish(epoch + 1, end);
  await successorWrites;
  if (isRollingBack) await finishRollbacks(context);
  await follow(context);
  return '';
}

/** A failover may need this node. It then kills mysqld, which rolls back in the background after its restart. */
async function finishRollbacks(context: AgentContext): Promise<void> {
  void context.expose({ attachEpoch: 0 });
  await awaitRollbacks(context, progressOfMysqld(context, Number.POSITIVE_INFINITY), () => {
    const { view } = context.views;
    if (context.stopping()) return 'the node is stopping'; // The stop goes on waiting.
    return view !== null && (!view.open || view.takeoverDue) ? 'there is no master, and a rollback still runs' : null;
  });
}

/** Waits until mysqld has executed exactly what the log holds. */
async function drained(context: AgentContext, probe: Probe): Promise<void> {
  const { views, clock } = context;
  // After a drain, the view that brought the order has the last commit already.
  if (views.view !== null && relate(probe.gtidExecuted, views.view.gtidSet).relation === 'equal') return;
  const end = clock.now() + DRAIN_MS_MAX;
  for (let { gtidExecuted } = probe; ; { gtidExecuted } = await probeOf(context)) {
    const view = await views.refresh();
    if (relate(gtidExecuted, view.gtidSet).relation === 'equal') return;
    if (clock.now() >= end) {
      throw new Error(`mysqld has executed ${gtidExecuted}, the log holds ${view.gtidSet}`);
    }
    await delay(clock, DRAIN_POLL_MS);
  }
}

/** Opens mysqld again. Nothing was proposed, and the lease has been renewed all the while. */
async function undo(
  context: AgentContext,
  { epoch, to, id }: SwitchoverOrder,
  refusesWrites: boolean,
  reason: string,
): Promise<UndoReason> {
  const { admin, watch, views, options, log, timeline } = context;
  log.event('switchover', 'the switchover was rolled back', { epoch, to, id, reason });
  const { view } = views;
  if (watch.pid === null) throw new MysqldUnsafeError(`mysqld ended during the switchover: ${reason}`);
  if (view !== null && !(view.open && view.epoch === epoch && view.master === options.self.id)) {
    // The epoch was lost meanwhile. A commit that kept mysqld from closing now waits for ever, as do all behind it.
    await quiesce(context, 0);
    await follow(context);
    timeline.former.reset();
    return '';
  }
  try {
    const { writes, clients } = openStatements(watch.standby || refusesWrites);
    await admin.work(['SET SESSION lock_wait_timeout = DEFAULT', ...writes, ...clients], OPEN_MS_MAX);
  } catch (error) {
    throw new MysqldUnsafeError(`open mysqld again: ${reasonOf(error)}`, error);
  }
  await watch.probeNow();
  context.become('master', 'master');
  await context.expose({ servingWrites: true });
  timeline.former.mark('undone');
  timeline.former.finish(epoch, `undone: ${reason}`);
  return reason === '' ? 'no reason was given' : reason;
}
