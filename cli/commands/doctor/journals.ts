// Fetches the nodes' journals, from which several checks read.

import { decodeEntry, type JournalEntry } from '../../../observe/journal/entry.ts';
import type { NodeClients } from '../../../observe/status/node-clients.ts';

const ENTRIES_MAX = 10_000;

export type Journal = Readonly<{ node: number; entries: readonly JournalEntry[] }>;

/** Returns the newest entries. A node that does not answer is left out, because it has been reported as down. */
export async function askForJournals(clients: NodeClients, up: readonly number[]): Promise<readonly Journal[]> {
  const answers = await clients.each(async (client, { id }) =>
    up.includes(id) ? (await client.events({ since: 0, max: ENTRIES_MAX }, clients.timeoutMs)).lines : null,
  );
  return answers.flatMap((answer) =>
    'error' in answer || answer.value === null
      ? []
      : { node: answer.node, entries: answer.value.map(decodeEntry).filter((entry) => entry !== null) },
  );
}
