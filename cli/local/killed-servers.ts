// Tells the operator when a stop or a restart had to kill a mysqld.

import { readJournal } from '../../observe/journal/journal-file.ts';
import { say } from '../output.ts';

const ENTRIES_MAX = 1000;

/** Warns if the node's journal shows such a kill after `since` (wall ms), and returns whether it does. */
export async function warnIfKilled(node: number, dataDir: string, since: number): Promise<boolean> {
  const kill = (await readJournal(dataDir, since, ENTRIES_MAX)).find(({ facts }) => facts['killedInStop'] === true);
  if (kill === undefined) return false;
  say(
    `warning: The mysqld of node ${node} had to be killed: ${String(kill.facts['reason'])}. ` +
      'No commit is lost, but its next start includes a crash recovery.',
  );
  return true;
}

/** The field of a command's JSON, which is absent if no mysqld was killed. */
export const killedField = (killed: readonly number[]): Readonly<{ killed?: readonly number[] }> =>
  killed.length === 0 ? {} : { killed };
