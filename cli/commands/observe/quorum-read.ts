import { PhxError } from '../../../base/errors.ts';
import { systemClock } from '../../../base/system/system-clock.ts';
import { GtidSet } from '../../../mysql/gtid/gtid-set.ts';
import { NodeClients } from '../../../node/status/node-clients.ts';
import type { NodeStatus, View } from '../../../proto/binlogsvr-types.ts';
import { print, printJson } from '../../output.ts';
import { sourceOf, type Where } from '../../status-source.ts';
import { columns } from '../../status-text.ts';

export type QuorumOptions = Where & Readonly<{ json?: true }>;

const ASK_MS = 1_000;
const BARRIER_MS = 3_000;

/**
 * The state of the log as a majority has it: everything chosen before the question is applied on the node that answers. Whichever
 * node is first.
 * @throws PhxError NO_QUORUM
 */
async function agreed(clients: NodeClients): Promise<View> {
  const asked = clients.nodes.map((node) => clients.get(node.id)?.barrier(BARRIER_MS) ?? Promise.reject());
  try {
    return await Promise.any(asked);
  } catch {
    const answers = await clients.each((client) => client.barrier(BARRIER_MS));
    const why = answers.map((answer) => `node ${answer.node}: ${'error' in answer ? answer.error : 'answers now'}`);
    throw new PhxError('NO_QUORUM', `ask a majority: ${why.join('; ')}`, {
      hint: 'without a majority of voters nobody can tell; phxsql status shows what each node believes',
    });
  }
}

/** `phxsql master`: exits 1 if the log names none, or no majority answers. */
export async function showMaster(flags: QuorumOptions): Promise<void> {
  await using clients = await NodeClients.open(sourceOf(flags), systemClock, ASK_MS);
  const view = await agreed(clients);
  const node = clients.nodes.find(({ id }) => id === view.master);
  const master = view.open && view.master !== 0 ? view.master : null;
  const lease = await clients
    .get(view.master)
    ?.lease(ASK_MS)
    .catch(() => null);
  const serves = lease?.epoch === view.epoch && lease.remainingMs > 0;
  const answer = {
    master,
    epoch: view.epoch,
    /** By the holder's own word, asked after the majority was. */
    leaseRemainingMs: serves ? Math.floor(lease?.remainingMs ?? 0) : 0,
    appliedIndex: view.appliedIndex,
    host: master === null ? null : (node?.host ?? null),
    rw: master === null ? null : (node?.rw ?? null),
    mysql: master === null ? null : (node?.mysql ?? null),
  };
  if (flags.json) await printJson(answer);
  else if (master === null) await print(`epoch ${view.epoch} is closed: an election is due`);
  else {
    const held = serves ? `lease ${answer.leaseRemainingMs} ms` : 'it does not confirm its lease';
    await print(`node ${master}  ${answer.host}:${answer.rw}  epoch ${view.epoch}  ${held}`);
  }
  process.exit(master === null ? 1 : 0);
}

/** `phxsql gtid`: what the log holds, by a majority, and what each MySQL has executed of it. */
export async function showGtid(flags: QuorumOptions): Promise<void> {
  await using clients = await NodeClients.open(sourceOf(flags), systemClock, ASK_MS);
  const view = await agreed(clients);
  const log = GtidSet.parse(view.gtidSet);
  const statuses = await clients.each((client) => client.status(ASK_MS));
  const nodes = statuses.map((answer) => ({
    node: answer.node as number,
    ...('value' in answer ? gapOf(log, answer.value) : { executed: null, lacks: null, transactions: null }),
    reason: 'error' in answer ? answer.error : '',
  }));
  if (flags.json) await printJson({ log: view.gtidSet, transactions: log.count(), nodes });
  else {
    const rows = nodes.map(({ node, transactions, lacks, reason }) => [
      String(node),
      transactions === null ? '-' : String(transactions),
      reason || (lacks === null ? 'has no MySQL' : lacks === '' ? 'nothing' : lacks),
    ]);
    const head = [`log: ${log.count()} transactions`, ...lines(view.gtidSet), ''];
    await print([...head, ...columns([['node', 'behind', 'lacks'], ...rows])].join('\n'));
  }
  process.exit(0);
}

function gapOf(log: GtidSet, { view }: NodeStatus) {
  if (view.agent === null) return { executed: null, lacks: null, transactions: null };
  const gap = log.subtract(GtidSet.parse(view.agent.gtidExecuted));
  return { executed: view.agent.gtidExecuted, lacks: gap.toString(), transactions: gap.count() };
}

const lines = (set: string): readonly string[] =>
  (set === '' ? 'nothing yet' : set).split(',').map((part) => `  ${part.trim()}`);
