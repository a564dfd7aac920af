import { PhxError } from '../../../base/errors.ts';
import { SUCCESSOR_LAG_MS_MAX } from '../../../base/timing.ts';
import { lastFailoverText } from '../../../observe/status/last-failover.ts';
import { switchoverName } from '../../../observe/status/operation-turn.ts';
import { type SwitchoverResult, switchoverText } from '../../../observe/status/request-switchover.ts';
import type { ClusterStatus } from '../../../observe/status/status.ts';
import { UNLOGGED_TEXT } from '../../../observe/status/unlogged-status.ts';
import type { ClusterClient, Polled } from '../../cluster-client.ts';
import { lastOlderSeries } from '../../local/restart-plan.ts';
import { LostHistograms } from '../../lost-histograms.ts';
import { isVerbose, print, printJson, say, worded } from '../../output.ts';
import { warmSuccessor } from '../warm/warm-successor.ts';
import { type Consent, confirmLongStatements, requireNoReplicatedDdl } from './long-statements.ts';

export type SwitchoverOptions = Readonly<{
  json?: true;
  yes?: true;
  force?: true;
  warm?: true;
  drain?: number;
  timeout?: number;
  dir: string;
  config?: string;
}>;

const EXIT_UNKNOWN = 3;
const TIMEOUT_S = 10;

/** `phxsql switchover`. If no node is named, the replica with the least lag becomes master. */
export async function switchover(
  cluster: ClusterClient,
  to: number | undefined,
  flags: SwitchoverOptions,
): Promise<number> {
  const histograms = new LostHistograms(cluster.source, cluster.collector);
  let successor = to ?? 0;
  await using held = new AsyncDisposableStack();
  const prepare = async (): Promise<void> => {
    held.use(await cluster.takeTurn(switchoverName(successor)));
    if (flags.warm) successor = await cluster.unlessInterrupted(() => warmSuccessor(cluster, successor));
    await Promise.all([confirmLongStatements(cluster, flags), histograms.learnFrom('master')]);
  };
  // A timeout that was given covers the proof too.
  const terms = { drainMs: flags.drain, force: flags.force, ...(flags.timeout !== undefined && { proofMs: 0 }) };
  const result =
    (await earlyRefusal(cluster, prepare)) ??
    (await cluster.switchover(successor, (flags.timeout ?? TIMEOUT_S) * 1000, terms));
  if (result.warning !== undefined) say(`warning: ${result.warning}`);
  if (flags.json) await printJson(result);
  else await print(worded(describe(result)));
  if (result.result === 'done') await histograms.tell(result.to);
  return result.result === 'done' ? 0 : result.result === 'refused' ? 1 : EXIT_UNKNOWN;
}

/** Returns the command's own refusal in the form of the master's, so that `--json` has one shape. */
async function earlyRefusal(cluster: ClusterClient, prepare: () => Promise<void>): Promise<SwitchoverResult | null> {
  try {
    await prepare();
    return null;
  } catch (error) {
    if (cluster.signal.aborted) say('No switchover was begun.');
    if (!(error instanceof PhxError) || !['MEMBER_REFUSED', 'BUSY'].includes(error.code)) throw error;
    const { master, epoch } = await cluster.status(MAKE_WAY_MS);
    const reason = `${error.message} ${error.hint}`;
    return {
      result: 'refused',
      reason,
      from: master ?? 0,
      to: master ?? 0,
      epoch,
      tookMs: 0,
      timeline: null,
      drain: null,
    };
  }
}

const MAKE_WAY_MS = 15_000;
const POLL_MS = 100;

/** Refuses to stop a node that has something to lose. It changes nothing. @throws PhxError MEMBER_REFUSED, CANCELLED */
export async function requireFreeWay(
  cluster: ClusterClient,
  { status, replies }: Polled,
  node: number,
  what: string,
  flags: Consent,
): Promise<void> {
  if (status.master !== node) return requireNoReplicatedDdl(node, replies, what, flags);
  if (!flags.force && status.nodes.some(({ id, unlogged }) => id === node && unlogged !== undefined)) {
    throw new PhxError('MEMBER_REFUSED', `Cannot ${what} node ${node}, which is the master and ${UNLOGGED_TEXT}.`, {
      hint: '`phxsql status` says how to copy those writes or give them up. With --force, the next master lacks them.',
    });
  }
  await confirmLongStatements(cluster, flags);
}

/**
 * Moves the master's role away from a node that is about to be stopped, where another node can take it.
 * @throws PhxError MEMBER_REFUSED, NO_MASTER
 */
export async function makeWay(
  cluster: ClusterClient,
  looked: Polled,
  node: number,
  what: string,
  flags: Consent,
): Promise<void> {
  await requireFreeWay(cluster, looked, node, what, flags);
  if (looked.status.master !== node) return;
  const series = lastOlderSeries(node, looked.replies);
  if (series !== '') {
    say(`Node ${node} is the last one with MySQL ${series}. Another node takes over as it stops.`);
    return await untilReplicaIsClose(cluster);
  }
  const histograms = new LostHistograms(cluster.source, cluster.collector);
  await histograms.learnFrom('master');
  const { result, reason, to, warning } = await cluster.switchover(0, MAKE_WAY_MS, { force: flags.force });
  if (result === 'refused' && flags.force) return say(`Writes stop until a master is elected, because ${reason}.`);
  if (result !== 'done') {
    throw new PhxError('MEMBER_REFUSED', `Cannot ${what} node ${node}, which is the master: ${reason}`, {
      hint: `\`phxsql node ${what} ${node} --force\` goes on without a switchover. Writes then stop until a master is elected.`,
    });
  }
  say(`Node ${to} is the master now.`);
  if (warning !== undefined) say(`warning: ${warning}`);
  await histograms.tell(to);
}

/** As before a switchover, writes go on while the next master catches up. */
async function untilReplicaIsClose(cluster: ClusterClient): Promise<void> {
  const isClose = ({ nodes }: ClusterStatus): boolean => {
    const replicas = nodes.filter(({ state, kind }) => state === 'slave' && kind === 'voter');
    return replicas.length === 0 || replicas.some(({ lagMs }) => lagMs !== null && lagMs <= SUCCESSOR_LAG_MS_MAX);
  };
  await cluster.until(() => cluster.status(), isClose, MAKE_WAY_MS, POLL_MS);
}

function describe(outcome: SwitchoverResult): string {
  const { result, timeline } = outcome;
  const text = switchoverText(outcome);
  if (result === 'unknown') return `${text}\nhint: Run \`phxsql status\` to see which node is the master.`;
  return timeline === null || !isVerbose() ? text : `${text}\n\n${lastFailoverText(timeline)}`;
}
