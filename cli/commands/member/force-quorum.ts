import { PhxError } from '../../../base/errors.ts';
import { nodeList } from '../../../base/text/wording.ts';
import { SURVIVORS_MAX } from '../../../binlogsvr/core/members/force-quorum.ts';
import type { MemberStatus, View } from '../../../proto/binlogsvr-types.ts';
import { type ClusterClient, isMaster, viewsIn } from '../../cluster-client.ts';
import { absoluteDir, existingCluster } from '../../local/cluster-dir.ts';
import { print, printJson, say } from '../../output.ts';
import { RemoteMembers } from './access.ts';
import { removed } from './goals.ts';
import { listText, memberList } from './list.ts';
import { dropNode, lockMembers } from './one-machine.ts';
import { reach } from './reach.ts';
import { type Seen, statusIn } from './seen.ts';

export type ForceOptions = Readonly<{
  othersAreLostForEver?: true;
  json?: true;
  timeout: number;
  dir: string;
  config?: string;
}>;

const ASK_MS = 3_000;
const POLL_MS = 300;

/**
 * `phxsql force-quorum`: the surviving voters continue without the others, for good. It checks that there is no
 * majority and that the lost voters do not answer. Each survivor then records them as lost and restarts its log store.
 * Once there is a master, the lost voters are removed through the log. If the command is interrupted after the
 * survivors have recorded them, `phxsql member remove` does the rest.
 */
export async function forceQuorum(
  cluster: ClusterClient,
  survivors: readonly number[],
  flags: ForceOptions,
): Promise<number> {
  // The lost hosts are expected to be silent.
  cluster.reopen({ patienceMs: 0 });
  const deadline = cluster.clock.now() + flags.timeout * 1000;
  const access = new RemoteMembers(cluster);
  const seen = await access.poll();
  const lost = plan(seen, survivors);
  for (const line of warnings(seen, survivors, lost)) say(line);
  if (!flags.othersAreLostForEver) {
    throw new PhxError('MEMBER_REFUSED', 'Nothing was changed.', {
      hint: 'If you accept all of that, repeat the command with --others-are-lost-for-ever.',
    });
  }
  await order(cluster, survivors, lost, seen.configVersion);
  await serving(cluster, survivors, deadline);
  let last: Seen = seen;
  for (const { node } of lost) {
    const hint = `The survivors accept writes. Finish with \`phxsql member remove ${node}\`.`;
    last = await reach(removed(node, hint), { access, clock: cluster.clock, deadline, say });
    say(`Node ${node} is removed, and cannot return with its old data.`);
    if (flags.config === undefined) await drop(cluster, absoluteDir(flags.dir), node);
  }
  if (flags.json) await printJson(memberList(last));
  else await print(listText(last));
  say('Next, run `phxsql member add` until there are enough voters.');
  say(
    'If a host returns, move its data_dir aside, because it may have the only copy of the lost commits. Then add the line [join] at the end of its node.toml.',
  );
  return 0;
}

/** Returns the lost voters: all that are not named as survivors. @throws PhxError MEMBER_REFUSED */
export function plan(seen: Seen, survivors: readonly number[]): readonly MemberStatus[] {
  const refuse = (why: string, hint?: string): never => {
    throw new PhxError('MEMBER_REFUSED', `Cannot force a quorum: ${why}`, hint === undefined ? {} : { hint });
  };
  const voters = seen.members.filter(({ kind }) => kind !== 'learner');
  if (voters.length === 0) {
    const empty = [...seen.replies.keys()].filter((node) => statusIn(seen, node)?.view.baseline === false);
    if (empty.length === 0) refuse('no reachable node knows the members of the cluster');
    // No log is left, so it is known neither who votes nor what was acknowledged.
    refuse(
      `no node that answers has a log: ${empty.join(', ')}`,
      'If one node still has its store, start only that node and name it. If all stores are lost, the data is still ' +
        'in MySQL: stop the nodes, start a mysqld on a copy of each data_dir/mysql, and load a dump of the one with ' +
        'the largest gtid_executed into a new cluster.',
    );
  }
  if (survivors.length > SURVIVORS_MAX) refuse(`at most ${SURVIVORS_MAX} nodes may be named`);
  for (const node of survivors) {
    if (!voters.some((voter) => voter.node === node)) refuse(`node ${node} is not a voter`);
    const status = statusIn(seen, node);
    if (status === null) refuse(`node ${node} does not answer, and a survivor has to be running`);
    if (status?.view.quorum) refuse('there is a majority already');
  }
  const lost = voters.filter(({ node }) => !survivors.includes(node));
  if (lost.length === 0) refuse('every voter is named as a survivor');
  for (const { node } of lost) {
    const view = statusIn(seen, node)?.view;
    if (view === undefined) continue;
    const hint = view.voting ? 'Name it as a survivor, or stop it.' : 'It cannot vote, so stop it first.';
    refuse(`node ${node} answers, so it is not lost`, hint);
  }
  return lost;
}

function warnings(seen: Seen, survivors: readonly number[], lost: readonly MemberStatus[]): readonly string[] {
  const gone = lost.map(({ node }) => node);
  const upTo = Math.max(...survivors.map((node) => statusIn(seen, node)?.view.chosenIndex ?? 0));
  return [
    `The cluster will continue with ${nodeList(survivors)} and without ${nodeList(gone)}, for good.`,
    `- Commits that only ${nodeList(gone)} acknowledged are lost. The surviving log ends at entry ${upTo}.`,
    '- If the survivors were cut off first, that is every commit since then. `phxsql events --kind writes` shows when they lost contact.',
    '- If you can still get at the disk of a lost voter, start that node on another host instead. A majority of the disks has every commit.',
    '- If a lost node is still running somewhere, clients could write there too. The two clusters could never be merged.',
    '- A lost node may return only as a new node, with an empty data directory.',
  ];
}

async function order(
  cluster: ClusterClient,
  survivors: readonly number[],
  lost: readonly MemberStatus[],
  configVersion: number,
): Promise<void> {
  await using clients = await cluster.members(ASK_MS);
  const stores = lost.map(({ node, storeId }) => ({ node, storeId }));
  for (const node of survivors) {
    const refusal = (await clients.get(node)?.forceQuorum({ lost: stores, configVersion }, ASK_MS))?.refusal;
    if (refusal !== '') {
      throw new PhxError(
        'MEMBER_REFUSED',
        `Node ${node} did not give up the lost voters: ${refusal ?? 'it is unreachable'}`,
        {
          hint: 'If `phxsql status` shows no master, repeat this command. Survivors that have accepted it keep their state.',
        },
      );
    }
    say(`Node ${node} no longer counts the lost voters.`);
  }
}

async function serving(cluster: ClusterClient, survivors: readonly number[], deadline: number): Promise<void> {
  let said = '';
  const look = async (): Promise<View | undefined> => {
    const { status, replies } = await cluster.poll();
    // The lost voters are still members, so the merged status would say that there is no majority.
    const found = viewsIn(replies).find((view) => survivors.includes(view.node) && isMaster(view));
    const why = status.nodes
      .filter(({ id }) => survivors.includes(id))
      .map(({ id, reason }) => `node ${id}: ${reason}`)
      .join('; ');
    if (found === undefined && why !== said) say(`Waiting for a master: ${why}`);
    said = why;
    return found;
  };
  const master = await cluster.until(look, Boolean, deadline - cluster.clock.now(), POLL_MS);
  if (master !== undefined) return say(`Node ${master.node} is the master.`);
  throw new PhxError('TIMEOUT', `There is no master yet: ${said}`, {
    hint: 'The survivors keep trying. When `phxsql status` shows a master, finish with `phxsql member remove`.',
  });
}

async function drop(cluster: ClusterClient, dir: string, node: number): Promise<void> {
  await using _lock = await lockMembers(dir);
  if (existingCluster(dir).nodes.some(({ id }) => id === node)) await dropNode(dir, node, false, cluster);
}
