import { delay } from '../../../base/async.ts';
import { PhxError, reasonOf } from '../../../base/errors.ts';
import type { EventKind } from '../../../base/journal.ts';
import { oneLine } from '../../../base/text/one-line.ts';
import { decodeEntry, type JournalEntry } from '../../../observe/journal/entry.ts';
import { readJournal } from '../../../observe/journal/journal-file.ts';
import { type MergedEntry, mergeJournals, sameEventAmong } from '../../../observe/journal/merge.ts';
import type { NodeClients } from '../../../observe/status/node-clients.ts';
import type { StatusSource } from '../../../observe/status/status-collector.ts';
import type { ClusterClient } from '../../cluster-client.ts';
import { entryText } from '../../event-text.ts';
import { paintFor, print, printJson, say } from '../../output.ts';
import type { Where } from '../../status-source.ts';

// `phxsql events`: reads the journals of all nodes and prints them as one list.

export type EventsOptions = Where &
  Readonly<{ json?: true; follow?: true; since?: number; max: number; node?: number; kind?: readonly EventKind[] }>;

const ASK_MS = 3_000;
const FOLLOW_MS = 500;
/** An entry may arrive late because its node's clock is behind or the node was away, so this much is read again. */
const LATE_MS = 30_000;
const MAX = 10_000;
const SINCE_MS_DEFAULT = 86_400_000;

/** `phxsql events` */
export async function showEvents(cluster: ClusterClient, flags: EventsOptions): Promise<number> {
  const { source } = cluster;
  await using clients = await cluster.members(ASK_MS);
  if (flags.node !== undefined && clients.get(flags.node) === undefined)
    say(`warning: the cluster has no node ${flags.node}.`);
  const since = flags.since ?? cluster.clock.wall() - SINCE_MS_DEFAULT;
  const first = await collect(source, clients, since);
  for (const { node, reason } of first.silent) say(oneLine(`The events of node ${node} are missing: ${reason}`));
  if (first.silent.length === clients.nodes.length && first.entries.length === 0) {
    throw new PhxError('UNAVAILABLE', 'No node is reachable, and none has a journal on this machine.');
  }
  const wanted = first.entries.filter((entry) => isWanted(entry, flags)).slice(-flags.max);
  if (flags.json && !flags.follow) await printJson(wanted);
  else await show(wanted, flags);
  if (flags.follow) await follow(cluster, clients, first.entries, flags);
  return 0;
}

async function follow(
  cluster: ClusterClient,
  clients: NodeClients,
  shown: readonly MergedEntry[],
  flags: EventsOptions,
): Promise<never> {
  let seen = shown;
  for (;;) {
    await delay(cluster.clock, FOLLOW_MS);
    const since = cluster.clock.wall() - LATE_MS;
    const { entries } = await collect(cluster.source, clients, since);
    const isSameEvent = sameEventAmong([...seen, ...entries]);
    const fresh = entries.filter((entry) => !seen.some((known) => isSameEvent(known, entry)));
    seen = [...seen, ...fresh].filter(({ at }) => at >= since - LATE_MS);
    await show(
      fresh.filter((entry) => isWanted(entry, flags)),
      flags,
    );
  }
}

async function show(entries: readonly MergedEntry[], { json }: EventsOptions): Promise<void> {
  const paint = paintFor(process.stdout);
  for (const entry of entries) await print(json ? JSON.stringify(entry) : entryText(entry, paint));
}

function isWanted({ nodes, kind }: MergedEntry, flags: EventsOptions): boolean {
  if (flags.node !== undefined && !nodes.includes(flags.node)) return false;
  return flags.kind === undefined || flags.kind.includes(kind as EventKind);
}

/** Asks every node. The journal of a node that does not answer is read from its directory, if that is here. */
async function collect(
  source: StatusSource,
  clients: NodeClients,
  since: number,
): Promise<Readonly<{ entries: readonly MergedEntry[]; silent: readonly { node: number; reason: string }[] }>> {
  const answers = await clients.each(
    async (client) => (await client.events({ since, max: MAX }, clients.timeoutMs)).lines,
  );
  const silent: { node: number; reason: string }[] = [];
  const journals = answers.map(async (answer): Promise<readonly JournalEntry[]> => {
    if ('value' in answer) return answer.value.map(decodeEntry).filter((entry) => entry !== null);
    const dir = source.nodeDirs.get(answer.node);
    if (dir !== undefined) return readJournal(dir, since, MAX);
    silent.push({ node: answer.node, reason: reasonOf(answer.error) });
    return [];
  });
  return { entries: mergeJournals(await Promise.all(journals)), silent };
}
