/** Reads what a node has noted against its data. The new cluster does not get those notes, so the operator is told. */
import { existsSync } from 'node:fs';
import { basename, join } from 'node:path';
import { type NodePaths, nodePaths } from '../../mysqld/host/files/node-paths.ts';

const NOTES: readonly (readonly [keyof NodePaths, string])[] = [
  ['damage', 'has damaged tables'],
  ['relayGap', 'may lack transactions in the middle of its history, because relay logs were deleted'],
  ['unlogged', "may hold writes that were not in the original's log"],
  ['errant', "holds transactions that were not in the original's log"],
  ['unwanted', "was about to be replaced at an operator's request"],
];

/** Returns a sentence for each note. */
export function doubtsAbout(datadir: string): readonly string[] {
  const has = (name: string): boolean => existsSync(join(datadir, name));
  return [
    ...NOTES.filter(([note]) => has(basename(nodePaths('')[note]))).map(([, what]) => `The data ${what}.`),
    ...(has('REASON') ? [`The node had set this data aside, and ${join(datadir, 'REASON')} says why.`] : []),
  ];
}
