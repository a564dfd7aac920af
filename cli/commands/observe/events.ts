import { delay } from '../../../base/async.ts';
import { PhxError, reasonOf } from '../../../base/errors.ts';
import type { EventKind } from '../../../base/journal.ts';
import { oneLine } from '../../../base/one-line.ts';
import { systemClock } from '../../../base/system/system-clock.ts';
import { decodeEntry, type JournalEntry, keyOf } from '../../../node/journal/entry.ts';
import { readJournal } from '../../../node/journal/journal-file.ts';
import { type MergedEntry, mergeJournals } from '../../../node/journal/merge.ts';
import { NodeClients } from '../../../node/status/node-clients.ts';
import type { StatusSource } from '../../../node/status/status-collector.ts';
import { entryText } from '../../event-text.ts';
import { paintFor, print, printJson, say } from '../../output.ts';
import { sourceOf, type Where } from '../../status-source.ts';

export type EventsOptions = Where &
  Readonly<{ json?: true; follow?: true; since: number; max: number; node?: number; kind?: readonly EventKind[] }>;

const ASK_MS = 3_000;
const FOLLOW_MS = 500;
/** Entries may come late: another node's clock is behind, or it was away. They are asked for again for so long. */
const LATE_MS = 30_000;
const MAX = 10_000;

/** `phxsql events` */
export async function showEvents(flags: EventsOptions): Promise<void> {
  const source = sourceOf(flags);
  await using clients = await NodeClients.open(source, systemClock, ASK_MS);
  const since = systemClock.wall() - flags.since * 1000;
  const first = await collect(source, clients, since);
  for (const { node, reason } of first.silent) say(oneLine(`node ${node}: ${reason}`));
  if (first.silent.length === clients.nodes.length && first.entries.length === 0) {
    throw new PhxError('UNAVAILABLE', 'list events: no node answers, and none has a journal here');
  }
  const wanted = first.entries.filter((entry) => isWanted(entry, flags)).slice(-flags.max);
  if (flags.json && !flags.follow) await printJson(wanted);
  else await show(wanted, flags);
  if (flags.follow) await follow(source, clients, first.entries, flags);
  process.exit(0);
}

async function follow(
  source: StatusSource,
  clients: NodeClients,
  shown: readonly MergedEntry[],
  flags: EventsOptions,
): Promise<never> {
  const seen = new Map(shown.map((entry) => [storyOf(entry), entry.at]));
  for (;;) {
    await delay(systemClock, FOLLOW_MS);
    const since = systemClock.wall() - LATE_MS;
    const { entries } = await collect(source, clients, since);
    const fresh = entries.filter((entry) => !seen.has(storyOf(entry)));
    for (const entry of fresh) seen.set(storyOf(entry), entry.at);
    for (const [story, at] of seen) if (at < since - LATE_MS) seen.delete(story);
    await show(
      fresh.filter((entry) => isWanted(entry, flags)),
      flags,
    );
  }
}

/** What the log decided is one story, whoever told it first. */
function storyOf(entry: JournalEntry): string {
  const { instance } = entry.facts;
  return typeof instance === 'number' ? `${instance}/${entry.what}` : keyOf(entry);
}

async function show(entries: readonly MergedEntry[], { json }: EventsOptions): Promise<void> {
  const paint = paintFor(process.stdout);
  for (const entry of entries) await print(json ? JSON.stringify(entry) : entryText(entry, paint));
}

function isWanted({ nodes, kind }: MergedEntry, flags: EventsOptions): boolean {
  if (flags.node !== undefined && !nodes.includes(flags.node)) return false;
  return flags.kind === undefined || flags.kind.includes(kind as EventKind);
}

/** From every node that answers, and of those that do not from the directory, where it is on this machine. */
async function collect(
  source: StatusSource,
  clients: NodeClients,
  since: number,
): Promise<Readonly<{ entries: readonly MergedEntry[]; silent: readonly { node: number; reason: string }[] }>> {
  const answers = await clients.each((client) => client.events(since, MAX, ASK_MS));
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
