// `phxsql keep-history`: the cluster goes on with the history of one node, and the other nodes set theirs aside.

import { delay } from '../../../base/async.ts';
import { PhxError } from '../../../base/errors.ts';
import { nodeList, sentence } from '../../../base/text/wording.ts';
import { haveOtherHistories } from '../../../observe/status/data/history-groups.ts';
import { historyText } from '../../../observe/status/data/history-status.ts';
import type { ClusterStatus } from '../../../observe/status/status.ts';
import type { View } from '../../../proto/binlogsvr-types.ts';
import { type ClusterClient, viewsIn } from '../../cluster-client.ts';
import { printJson, say } from '../../output.ts';
import { requireNode } from '../../status-source.ts';
import { chooseHistory, type HistoryChoice } from './history-choice.ts';

export type KeepOptions = Readonly<{ yes?: true; json?: true; timeout: number; dir: string; config?: string }>;

type Seen = Readonly<{ status: ClusterStatus; views: readonly View[] }>;

const ASK_MS = 5_000;
const POLL_MS = 300;

/** Every step is derived from what the nodes say, so an interrupted command can be repeated. */
export async function keepHistory(cluster: ClusterClient, keep: number, flags: KeepOptions): Promise<number> {
  const deadline = cluster.clock.now() + flags.timeout * 1000;
  const look = async (): Promise<Seen> => {
    const { status, replies } = await cluster.poll(ASK_MS);
    return { status, views: viewsIn(replies) };
  };
  const until = async (what: string, holds: (seen: Seen) => boolean | Promise<boolean>): Promise<Seen> => {
    for (; cluster.clock.now() < deadline; await delay(cluster.clock, POLL_MS)) {
      const seen = await look();
      if (await holds(seen)) return seen;
    }
    throw new PhxError('TIMEOUT', `${what} within ${flags.timeout} s.`, {
      hint: 'The nodes go on. Look at `phxsql status`, and repeat this command if it still names several histories.',
    });
  };
  const first = await look();
  requireNode(first.status.nodes, keep);
  const choice = chooseHistory(first.views, keep);
  if (first.status.histories === undefined && choice.orders.size + choice.lost.length === 0) {
    say('The nodes that answer have one history, so there is nothing to do.');
  } else {
    for (const line of consequences(first.status, choice, keep)) say(line);
    if (!flags.yes) {
      throw new PhxError('MEMBER_REFUSED', 'Nothing was changed.', {
        hint: 'If you accept all of that, repeat the command with --yes.',
      });
    }
    await carryOut(cluster, choice, keep, until);
  }
  if (flags.json)
    await printJson({ kept: keep, setAside: [...choice.orders.keys()], lost: choice.lost.map(({ node }) => node) });
  return 0;
}

function consequences(
  { histories = [], nodes }: ClusterStatus,
  { orders, lost }: HistoryChoice,
  keep: number,
): readonly string[] {
  const silent = nodes.filter(({ reachable }) => !reachable).map(({ id }) => id);
  const lines = [
    ...histories.map((each) => sentence(historyText(each))),
    `The cluster will go on with the history of node ${keep}.`,
    ...[...orders].map(([node, { data, store }]) => {
      const what = [data && 'MySQL data', store && 'log'].filter(Boolean).join(' and its ');
      return `- Node ${node} sets its ${what} aside, and fetches that history. Nothing is deleted.`;
    }),
    '- Clients no longer see the commits that only another history has, although they were told that those succeeded.',
  ];
  if (lost.length > 0) {
    const gone = nodeList(lost.map(({ node }) => node));
    lines.push(
      `- That history has no majority. If a disk that ${gone} used earlier has more of it, those commits are given up too.`,
    );
  }
  if (silent.length > 0) lines.push(`- Nothing is done on ${nodeList(silent)}, from which no answer comes.`);
  return lines;
}

async function carryOut(
  cluster: ClusterClient,
  { orders, survivors, lost }: HistoryChoice,
  keep: number,
  until: (what: string, holds: (seen: Seen) => boolean | Promise<boolean>) => Promise<Seen>,
): Promise<void> {
  await using clients = await cluster.members(ASK_MS);
  const clientOf = (node: number): NonNullable<ReturnType<typeof clients.get>> => {
    const client = clients.get(node);
    if (client === undefined)
      throw new PhxError('UNAVAILABLE', `Node ${node} no longer answers.`, { hint: 'Repeat this command.' });
    return client;
  };
  // Each node must have its order before another one returns with an empty store.
  await Promise.all([...orders].map(async ([node, order]) => clientOf(node).setAside(order, ASK_MS)));
  const hasObeyed = ({ views }: Seen, node: number): boolean => {
    const [view, kept] = [node, keep].map((id) => views.find((each) => each.node === id));
    if (!view?.history || !kept) return false;
    const isOldStore = orders.get(node)?.store && view.history.storeId === orders.get(node)?.storeId;
    return view.history.givesUp === '' && !isOldStore && !haveOtherHistories(view, kept);
  };
  const after = await until('The nodes have not set their histories aside', (seen) =>
    orders.keys().every((node) => hasObeyed(seen, node)),
  );
  if (orders.size > 0) say(`The other history is in the folders *.set-aside-* on ${nodeList([...orders.keys()])}.`);
  for (const { node, history } of after.views) {
    const request = { storeId: history?.storeId ?? '', data: false, store: false };
    // A node restarts when it has set its store aside, and the connection to it needs a moment to return.
    await until(`Node ${node} has not answered`, () =>
      clientOf(node)
        .setAside(request, ASK_MS)
        .then(
          () => true,
          (error: unknown) => (error instanceof PhxError && error.retryable ? false : Promise.reject(error)),
        ),
    );
  }
  const { configVersion = 0 } = after.views.find(({ node }) => node === keep) ?? {};
  for (const node of lost.length === 0 ? [] : survivors) {
    const { refusal } = await clientOf(node).forceQuorum({ lost, configVersion }, ASK_MS);
    if (refusal === '') continue;
    throw new PhxError('MEMBER_REFUSED', `Node ${node} cannot go on without a majority: ${refusal}.`, {
      hint: 'If `phxsql status` shows no master, repeat this command.',
    });
  }
  const { status } = await until('No master was elected', (seen) => seen.status.master !== null);
  say(`Node ${status.master} is the master. The other nodes catch up by themselves, as \`phxsql status\` shows.`);
  if (orders.size > 0) say('Take a new backup when they have.');
}
