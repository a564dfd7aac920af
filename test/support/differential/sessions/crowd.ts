// Lets a reader cancel one statement of a crowd on the read-only ports, and tells whose statement has ended.

import { setTimeout as pause } from 'node:timers/promises';
import { CLOSED, Client } from './client.ts';
import { NODES, type Seat } from './seat.ts';
import type { Answers, ComparedServers } from './servers.ts';
import type { Workspace } from './workspace.ts';

const WAITS = "SELECT GET_LOCK('crowd', 600) + RELEASE_LOCK('crowd') AS got";
const UNDISTURBED = 'rows (got) [2] ok';
/** A KILL that has ended nothing by then has missed. */
const ARRIVAL_MS = 10_000;

/**
 * The victim is at `seat`, and two bystanders of its account are at each node. The replicas count their connection ids
 * from the same number meanwhile, so a bystander on one has the id that the victim has on the other.
 */
export async function cancelInCrowd(
  servers: ComparedServers,
  names: Workspace,
  seat: Seat,
  kill: (id: number) => Promise<string>,
): Promise<Answers> {
  using stack = new DisposableStack();
  const open = async (node: number): Promise<Client> =>
    stack.use(await Client.open(servers.portOf({ ...seat, node }), seat, names.fill('$reader'), names.fill('$db')));
  await servers.levelConnectionIds();
  const crowd = [await open(seat.node), ...(await Promise.all([...NODES, ...NODES].map(open)))];
  await servers.onEachNode("DO GET_LOCK('crowd', 60)");
  const running = crowd.map((client) => client.run(WAITS));
  await servers.untilWaiting('cluster', 'AS got', Promise.race(running), crowd.length);
  const answer = await kill(crowd[0]!.id);
  if (answer.startsWith('ok')) await Promise.race([...running, pause(ARRIVAL_MS, '', { ref: false })]);
  await servers.onEachNode("DO RELEASE_LOCK('crowd')");
  const [victim, ...bystanders] = (await Promise.all(running)).map((each) => !each.startsWith(UNDISTURBED));
  const hit = [...(victim ? ['the victim'] : []), ...(bystanders.includes(true) ? ['a bystander'] : [])];
  const outcome = answer.startsWith('ok') ? 'ok' : answer.replace(CLOSED, 'the killer is closed');
  return { port: `${outcome}, and it hits ${hit.join(' and ') || 'nobody'}`, stock: 'ok, and it hits the victim' };
}
