/** Stores the request for a demotion, and brings the change of master at which the log decides on it. */

import { PhxError } from '../../../base/errors.ts';
import type { Obstacle } from '../../../mysqld/site-rules.ts';
import type { OperationTurn } from '../../../observe/status/operation-turn.ts';
import { electableIn } from '../../../proto/view-members.ts';
import type { ClusterClient } from '../../cluster-client.ts';
import { say } from '../../output.ts';
import type { DemotionRequest, StandbyClient, StandbyState } from './standby-client.ts';

const POLL_MS = 50;
/** The successor restarts its mysqld before the drain, and gets at least half of this time for that. */
const SWITCHOVER_MS_MIN = 60_000;
const STILL_WRITES = 'The cluster still takes writes.';

export const PREPARED_XA: Obstacle = [
  'an XA transaction is prepared',
  'Pause the XA transactions, and commit or roll back the prepared ones. XA RECOVER lists them.',
];

export const hasPreparedXa = ({ view }: StandbyState): boolean => (view.xa?.prepared.length ?? 0) > 0;

/** `wasStored` is false if the log has refused the request, so that no client was disturbed. */
export type NotDemoted = Readonly<{ obstacle: Obstacle; wasStored: boolean }>;

/**
 * The request takes effect with the next master, whether the switchover or a failover brings that. Returns null if it has.
 * @throws PhxError TIMEOUT if it still may
 */
export async function becomeStandby(
  cluster: ClusterClient,
  standby: StandbyClient,
  turn: OperationTurn,
  request: DemotionRequest,
  { timeout, drain }: Readonly<{ timeout: number; drain?: number }>,
): Promise<NotDemoted | null> {
  await turn.confirm();
  const state = await standby.poll();
  if (hasPreparedXa(state)) return { obstacle: PREPARED_XA, wasStored: false };
  const timeoutMs = Math.max(timeout * 1000, SWITCHOVER_MS_MIN);
  const successor = await successorIn(cluster, state);
  const refused = await standby.requestDemotion(state, turn.id, request);
  const why = refused || (await changeMaster(cluster, standby, state, { successor, timeoutMs, drainMs: drain }));
  // Only a withdrawal that the log has accepted proves that the request will never take effect.
  const settle = async (): Promise<'standby' | 'open' | StandbyState> => {
    const now = await standby.poll();
    if (now.source !== null) return 'standby';
    await turn.confirm();
    return (await standby.requestDemotion(now, turn.id, null)) === '' ? now : 'open';
  };
  const end = await cluster.until(settle, (seen) => seen !== 'open', timeoutMs);
  if (end === 'standby') return null;
  if (end !== 'open') return { obstacle: obstacleIn(end, state, request, why), wasStored: refused === '' };
  throw new PhxError('TIMEOUT', `The demotion may still take effect: ${why || 'the log has not confirmed its end'}.`, {
    hint: 'Repeat the command.',
  });
}

type Change = Readonly<{ successor: number; timeoutMs: number; drainMs: number | undefined }>;

/** Returns why the master has stayed, or ''. */
async function changeMaster(
  cluster: ClusterClient,
  standby: StandbyClient,
  { view }: StandbyState,
  { successor, timeoutMs, drainMs }: Change,
): Promise<string> {
  if (electableIn(view).length === 1) {
    say('No other node can become master, so this one restarts its mysqld.');
    const isDecided = (now: StandbyState): boolean => !now.view.sites?.nextSource;
    const end = await cluster.until(() => standby.poll(), isDecided, timeoutMs, POLL_MS);
    return isDecided(end) ? '' : 'the master has not stepped down';
  }
  try {
    const { result, reason } = await cluster.switchover(successor, timeoutMs, { drainMs, expectsRestarts: true });
    return result === 'done' ? '' : reason;
  } catch (error) {
    if (!(error instanceof PhxError)) throw error;
    return error.message;
  }
}

/** The log drops a request without a word, so the cause is read from its state (binlogsvr/core/state/sites-rule.ts). */
function obstacleIn(end: StandbyState, before: StandbyState, request: DemotionRequest, why: string): Obstacle {
  const again = `${STILL_WRITES} You can repeat the command.`;
  if (end.view.skipped !== before.view.skipped) return ['a transaction has been skipped meanwhile', again];
  if (hasPreparedXa(end)) return ['an XA transaction was prepared meanwhile', `${STILL_WRITES} ${PREPARED_XA[1]}`];
  if (why !== '' && (end.view.sites?.lastDefinition ?? '') === request.lastDefinition) return [why, again];
  // A new master runs such statements of its own, and an XA transaction may have ended since.
  return [
    'DDL, an account statement or an XA transaction has come between the comparison and the hand-over',
    `${STILL_WRITES} Pause those, and repeat the command.`,
  ];
}

/**
 * Every replica that is asked to take over restarts its mysqld, so only one is named. The master chooses by itself if it
 * has more to consider than the lag.
 */
async function successorIn(cluster: ClusterClient, { view }: StandbyState): Promise<number> {
  const hasRules = view.trust?.suspects.length || view.members?.some(({ election }) => election === 'prefer');
  return hasRules ? 0 : ((await cluster.status()).flow?.candidate ?? 0);
}
