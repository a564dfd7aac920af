/** `phxsql pause` and `phxsql resume`: switch automatic failover off and on again. */

import { PhxError } from '../../../base/errors.ts';
import { pauseStatusOf, pauseText } from '../../../observe/status/pause-status.ts';
import type { NodeState } from '../../../observe/status/status.ts';
import { verdictOf } from '../../../observe/status/verdict.ts';
import type { Pause, PauseRequest } from '../../../proto/binlogsvr-types.ts';
import { ACCEPTED, type ClusterClient, notYet, viewsIn } from '../../cluster-client.ts';
import { operator } from '../../operator.ts';
import { print, printJson } from '../../output.ts';
import { whereFlag } from '../../program-flags.ts';
import { chooseProposer } from '../../proposer.ts';
import type { Where } from '../../status-source.ts';

export type PauseOptions = Where & Readonly<{ for?: number; timeout: number; json?: true }>;

const CALL_MS = 10_000;

export async function setPause(cluster: ClusterClient, flags: PauseOptions, on: boolean): Promise<number> {
  const { user, host } = operator();
  const request = { on, ms: flags.for ?? 0, by: `${user}@${host}` };
  const pause = pauseStatusOf(await store(cluster, request, flags));
  if (flags.json) await printJson({ pause });
  else if (pause === null) await print('Automatic failover is on.');
  else
    await print(
      `Automatic failover is ${pauseText(pause)}. Run \`phxsql resume${whereFlag(flags)}\` to end the pause.`,
    );
  return 0;
}

/** Returns the pause that is in force afterwards. Without a master, any voter that has a majority can store it. */
async function store(cluster: ClusterClient, request: PauseRequest, flags: PauseOptions): Promise<Pause | null> {
  let target: NodeState | undefined;
  const { accepted, isRefused, mayBeStored, reason } = await cluster.propose(async (failed) => {
    const { status, replies } = await cluster.poll();
    const view = chooseProposer(viewsIn(replies), failed);
    target = status.nodes.find(({ id }) => id === view?.node);
    if (target === undefined) return notYet(verdictOf(status, whereFlag(flags)).text);
    // Resuming a cluster that is not paused stores nothing, because that value would raise the log to version 3.
    // A majority has to confirm that, because this node may have missed the pause.
    const seemsResumed = !request.on && !view?.pause;
    return {
      node: target,
      call: async (client) =>
        seemsResumed && !(await client.barrier(CALL_MS)).pause ? ACCEPTED : client.setPause(request, CALL_MS),
    };
  }, flags.timeout * 1000);
  if (accepted && target !== undefined) {
    await using client = cluster.node(target);
    return request.on ? ((await client.status(CALL_MS)).view.pause ?? null) : null;
  }
  const why = target === undefined ? reason : `${reason}.`;
  if (isRefused) throw new PhxError('MEMBER_REFUSED', `Nothing was changed: ${why}`);
  throw new PhxError('TIMEOUT', `${mayBeStored ? 'The outcome is not known.' : 'Nothing was changed.'} ${why}`, {
    hint: 'The pause is stored in the log, which needs a majority of the voters. It is safe to try again.',
  });
}
