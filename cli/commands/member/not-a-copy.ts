// `phxsql not-a-copy`: nodes that have taken themselves for copies go on as the cluster, with their data and votes.

import { delay } from '../../../base/async.ts';
import { PhxError } from '../../../base/errors.ts';
import { nodeList } from '../../../base/text/wording.ts';
import type { NodeStatus } from '../../../proto/binlogsvr-types.ts';
import type { ClusterClient } from '../../cluster-client.ts';
import { printJson, say } from '../../output.ts';
import type { KeepOptions } from './keep-history.ts';

/** A node first looks for its original, which can take three seconds. */
const ASK_MS = 10_000;
const POLL_MS = 300;
const STOP_THE_ORIGINAL = 'If the nodes were meant to move, stop the original for good, and repeat this command.';

const isCopy = ({ view }: NodeStatus): boolean => view.history?.trouble === 'copy';
const idsOf = (nodes: readonly NodeStatus[]): readonly number[] => nodes.map(({ view }) => view.node);

/** An original that starts meanwhile is found as at any start, because each node restarts and looks again. */
export async function notACopy(cluster: ClusterClient, flags: KeepOptions): Promise<number> {
  const deadline = cluster.clock.now() + flags.timeout * 1000;
  const { answering, silent } = await look(cluster);
  if (answering.length === 0)
    throw new PhxError('UNAVAILABLE', 'No node answers.', { hint: 'Start the nodes, and repeat this command.' });
  const copies = answering.filter(isCopy);
  if (copies.length === 0) say('No node that answers takes itself for a copy, so there is nothing to do.');
  else {
    await ask(cluster, copies, true);
    for (const { view } of copies) say(`Node ${view.node} has found earlier: ${view.history?.why}.`);
    say(`No original answers now. The cluster will go on with ${nodeList(idsOf(copies))}, and no data is changed.`);
    say(
      '- If the original is only stopped or out of reach, clients could write to two clusters that cannot be merged.',
    );
    if (silent.length > 0) say(`- Nothing is done on ${nodeList(silent)}, from which no answer comes.`);
    if (!flags.yes) {
      throw new PhxError('MEMBER_REFUSED', 'Nothing was changed.', {
        hint: 'If the original will never run again, repeat the command with --yes.',
      });
    }
    await ask(cluster, copies, false);
    await untilBack(cluster, copies, deadline);
    say('The nodes are back in the cluster. They catch up by themselves, as `phxsql status` shows.');
  }
  if (flags.json) await printJson({ nodes: idsOf(copies) });
  return 0;
}

async function look(
  cluster: ClusterClient,
): Promise<Readonly<{ answering: readonly NodeStatus[]; silent: readonly number[] }>> {
  const replies = [...(await cluster.poll(ASK_MS)).replies].sort(([a], [b]) => a - b);
  return {
    answering: replies.flatMap(([, reply]) => ('status' in reply ? [reply.status] : [])),
    silent: replies.flatMap(([node, reply]) => ('status' in reply ? [] : [node])),
  };
}

/** @throws PhxError MEMBER_REFUSED if a node still finds an original */
async function ask(cluster: ClusterClient, copies: readonly NodeStatus[], checkOnly: boolean): Promise<void> {
  await using clients = await cluster.members(ASK_MS);
  const asked = copies.map(async ({ view: { node, history } }) => {
    const client = clients.get(node);
    if (client === undefined)
      throw new PhxError('UNAVAILABLE', `Node ${node} no longer answers.`, { hint: 'Repeat this command.' });
    const { refusal } = await client.notACopy({ storeId: history?.storeId ?? '', checkOnly }, ASK_MS);
    if (refusal !== '')
      throw new PhxError('MEMBER_REFUSED', `Node ${node} is still a copy: ${refusal}.`, { hint: STOP_THE_ORIGINAL });
  });
  await Promise.all(asked);
}

async function untilBack(cluster: ClusterClient, copies: readonly NodeStatus[], deadline: number): Promise<void> {
  for (; cluster.clock.now() < deadline; await delay(cluster.clock, POLL_MS)) {
    const restarted = (await look(cluster)).answering.filter((now) =>
      copies.some(({ view, pid }) => view.node === now.view.node && pid !== now.pid),
    );
    const again = restarted.find(isCopy)?.view;
    if (again !== undefined) {
      throw new PhxError('MEMBER_REFUSED', `Node ${again.node} stands still again: ${again.history?.why}.`, {
        hint: STOP_THE_ORIGINAL,
      });
    }
    if (restarted.length === copies.length && restarted.every(({ view }) => view.quorum)) return;
  }
  throw new PhxError('TIMEOUT', 'The nodes have not reached a majority in time.', {
    hint: 'They go on trying. Start the nodes that are down, and look at `phxsql status`.',
  });
}
