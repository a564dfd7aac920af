// The operator of the world `history` reads the status, and does what it and the manual say.

import type { NodeId } from '../../../base/brands.ts';
import { PhxError } from '../../../base/errors.ts';
import { chooseHistory, type HistoryChoice } from '../../../cli/commands/member/history-choice.ts';
import { GtidSet } from '../../../mysql/gtid/gtid-set.ts';
import type { Reply } from '../../../observe/status/reply.ts';
import { type ClusterStatus, mergeStatus } from '../../../observe/status/status.ts';
import { problemsOf } from '../../../observe/status/verdict.ts';
import { addressAt } from '../machine/addresses.ts';
import { type Host, POISON } from './host.ts';
import { keysInUse } from './ledger.ts';
import { CALL_MS, type Stage } from './stage.ts';

export function statusOf(hosts: readonly Host[]): ClusterStatus {
  const replies = new Map(
    hosts.map(({ id, status }): [NodeId, Reply] => [id, status ? { status } : { error: 'down' }]),
  );
  return mergeStatus({ cluster: 'sim', nodes: hosts.map(({ id, place }) => addressAt(id, place)) }, replies, new Map());
}

/** Returns 'new cluster' if the advice is to make one from a data directory or a backup, which ends the run. */
export async function followAdvice(stage: Stage): Promise<'new cluster' | 'done'> {
  const hosts = stage.members();
  const status = statusOf(hosts);
  const advice = problemsOf(status)
    .map(({ what, next }) => `${what} ${next}`)
    .join('\n');
  const at = (id: string | undefined): Host | undefined => hosts.find((host) => host.id === Number(id));
  const choices = [...advice.matchAll(/phxsql keep-history (\d+)/g)].map(([, id]) => Number(id));
  const withLog = hosts.filter((host) => host.status?.view.baseline);
  if (withLog.length === 0) return 'new cluster';
  if (advice.includes('phxsql not-a-copy')) {
    stage.say('not-a-copy', 'not-a-copy');
    for (const host of hosts) host.notACopy();
    return 'done';
  }
  if (choices.length > 0) return await keepAny(stage, choices);
  if (!withLog.some((host) => host.status?.view.quorum))
    return await keepAny(
      stage,
      withLog.map(({ id }) => id),
    );
  const [, node, from] = /phxsql repair (\d+) --from (\d+)/.exec(advice) ?? [];
  if (node !== undefined) stage.repair(at(node) as Host, at(from));
  else if (status.master !== null) for (const host of hosts) addAgain(stage, host, at(`${status.master}`) as Host);
  else if (!hosts.some(canFollowLog)) return 'new cluster';
  else skipPoison(stage, hosts);
  return 'done';
}

/** Without such a node, only a backup has the start of the history. */
function canFollowLog({ status, mysqld }: Host): boolean {
  const view = status?.view;
  if (view?.membership?.kind === 'removed') return false;
  if (!view?.voting || mysqld === null || mysqld.disk.journal?.step === 'clone') return false;
  const { gtidSet } = mysqld.disk.engine;
  const isDiverged = view.agent?.role === 'failed' && !view.agent.reason.includes('cannot be applied');
  return (
    !isDiverged &&
    GtidSet.parse(view.purged ?? '').isSubsetOf(gtidSet) &&
    gtidSet.isSubsetOf(GtidSet.parse(view.gtidSet))
  );
}

async function keepAny(stage: Stage, nodes: readonly number[]): Promise<'new cluster' | 'done'> {
  const views = stage.members().flatMap(({ status }) => (status === null ? [] : [status.view]));
  const first = stage.random.below(nodes.length);
  let hints = '';
  // A refusal may say to name another node.
  for (const keep of [...nodes.slice(first), ...nodes.slice(0, first), ...views.map(({ node }) => node)]) {
    try {
      await keepHistory(stage, chooseHistory(views, keep), keep);
      return 'done';
    } catch (error) {
      if (!(error instanceof PhxError)) throw error;
      hints += error.hint ?? '';
    }
  }
  return hints.includes('--from-copy') ? 'new cluster' : 'done';
}

/** Takes the steps of cli/commands/member/keep-history.ts. */
async function keepHistory(stage: Stage, { orders, survivors, lost }: HistoryChoice, keep: number): Promise<void> {
  const hosts = stage.members();
  stage.say(
    `keep-history ${keep}: ${JSON.stringify([...orders])}, without [${lost.map(({ node }) => node)}]`,
    'keep-history',
  );
  const order = (
    host: Host,
    request = { storeId: host.status?.view.history?.storeId ?? '', data: false, store: false },
  ): void => {
    const { server } = host;
    server?.process.deliver(() => void server.services.setAside(request, () => host.dropStore()).catch(() => {}));
  };
  for (const host of hosts) if (orders.has(host.id)) order(host, orders.get(host.id));
  await stage.pass(2_000);
  stage.ledger.checkKept(stage.originals());
  // The command has said that clients no longer see the rest.
  const staying = hosts.filter(({ id }) => survivors.includes(id) || id === keep);
  stage.ledger.keepOnly(staying.flatMap((host) => keysInUse(host)));
  for (const host of hosts) order(host);
  await stage.pass(200);
  if (lost.length > 0) for (const host of hosts) if (survivors.includes(host.id)) host.forceQuorum(lost);
}

/** A node that is no member of the chosen history returns as RECOVERY.md says: with an empty data_dir and [join]. */
function addAgain(stage: Stage, host: Host, master: Host): void {
  const view = host.status?.view;
  const member = master.status?.members?.find(({ node }) => node === host.id);
  const { server } = master;
  // A witness that has joined a new founding is a learner, until it is added as it was at first.
  if (member?.kind === 'learner' && host.mysqld === null) {
    const change = { change: 'add', node: host.id, kind: 'witness', election: 'neutral' } as const;
    server?.process.deliver(() => void server.services.changeMember(change, CALL_MS).catch(() => {}));
  }
  if (view === undefined || member !== undefined) return;
  stage.say(`node ${host.id} is taken out of use`, 'node taken out of use');
  host.node.takeOut();
}

function skipPoison(stage: Stage, hosts: readonly Host[]): void {
  const stopped = hosts.find(({ status }) => status?.view.voting && status.view.agent?.applierError?.gtid);
  const { server, status } = stopped ?? {};
  if (!server || !status) return;
  const gtid = status.view.agent?.applierError?.gtid ?? '';
  stage.say(`skip-transaction ${gtid}`, 'skip-transaction');
  stage.ledger.giveUp((key) => key.startsWith(POISON));
  server.process.deliver(() => void server.services.lease.skip(gtid, status.view.epoch, CALL_MS).catch(() => {}));
}
