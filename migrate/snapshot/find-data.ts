/** Finds MySQL's data in a snapshot of a node or of a one-machine cluster, and refuses data that cannot be used. */
import { existsSync, readdirSync, realpathSync } from 'node:fs';
import { basename, dirname, join, sep } from 'node:path';
import { PhxError } from '../../base/errors.ts';
import { nodePaths } from '../../mysqld/host/files/node-paths.ts';
import { lockHolders } from '../../mysqld/host/mysqld-process.ts';
import { readLivePids } from '../../observe/pids/pids-file.ts';

/** `nodeDir` is the data_dir around the data. A folder that was set aside, or copied by itself, has none. */
export type FoundData = Readonly<{ datadir: string; nodeDir: string | null }>;

/** MySQL keeps one of these in `#clone` until a CLONE has replaced all files. */
const UNFINISHED_CLONE = ['#status_in_progress', '#status_error', '#replace_files'];

const isDatadir = (path: string): boolean => existsSync(join(path, 'mysql.ibd'));
const ofNode = (nodeDir: string): FoundData => ({ datadir: nodePaths(nodeDir).datadir, nodeDir });

export const isOfUnsyncedMaster = ({ datadir }: FoundData): boolean =>
  existsSync(join(datadir, basename(nodePaths('').unsynced)));

/**
 * Returns the data of each node in `dir` that has complete data, and at least one. Nothing is written to `dir`.
 * @throws PhxError DIR_FOREIGN, DIR_IN_USE
 */
export async function findData(dir: string, say: (line: string) => void): Promise<readonly FoundData[]> {
  const places = placesIn(dir);
  for (const place of places) await refuseRunning(place);
  const cloning = places.filter(isBeingCloned);
  const usable = places.filter((place) => !cloning.includes(place) && isDatadir(place.datadir));
  if (usable.length > 0) {
    for (const { datadir } of cloning) say(`Passing over ${datadir}, which was being replaced by a clone.`);
    return usable;
  }
  if (cloning.length > 0) {
    throw new PhxError(
      'DIR_FOREIGN',
      `Cannot use ${dir}: its data was being replaced by a clone, and is not complete.`,
      {
        hint: "Use a snapshot of another node, or name this node's earlier data, which is in a folder mysql.set-aside-*.",
      },
    );
  }
  throw new PhxError('DIR_FOREIGN', `Cannot use ${dir}: there is no MySQL data in it.`, {
    hint: "Name a copy of a node's data_dir, of its folder mysql or mysql.set-aside-*, or of a one-machine cluster's directory.",
  });
}

function placesIn(dir: string): readonly FoundData[] {
  if (!existsSync(dir)) throw new PhxError('DIR_FOREIGN', `Cannot use ${dir}: it does not exist.`);
  if (isDatadir(dir)) return [{ datadir: dir, nodeDir: basename(dir) === 'mysql' ? dirname(dir) : null }];
  const nodes = readdirSync(dir).filter((name) => /^node-\d+$/.test(name));
  return nodes.length === 0 ? [ofNode(dir)] : nodes.sort().map((name) => ofNode(join(dir, name)));
}

function isBeingCloned({ datadir, nodeDir }: FoundData): boolean {
  if (nodeDir !== null && existsSync(nodePaths(nodeDir).reprovision)) return true;
  return UNFINISHED_CLONE.some((name) => existsSync(join(datadir, '#clone', name)));
}

/** The node's lock is not tried, because that would write to the directory. */
async function refuseRunning({ datadir, nodeDir }: FoundData): Promise<void> {
  const supervisor = nodeDir === null ? null : readLivePids(nodeDir).supervisor;
  const pid = supervisor ?? (await lockHolders(join(datadir, 'mysql.ibd')))[0];
  if (pid === undefined) return;
  throw new PhxError('DIR_IN_USE', `Cannot use ${nodeDir ?? datadir}: it is in use by process ${pid}.`, {
    hint: 'If this is the copy, stop its nodes first. If it is the original, name a snapshot of it instead.',
  });
}

/** `target` is where the new cluster is written. It need not exist. @throws PhxError DIR_FOREIGN */
export function refuseOverlap(dir: string, target: string): void {
  const [from, to] = [withoutLinks(dir), withoutLinks(target)];
  const isIn = (inner: string, outer: string): boolean => join(inner, sep).startsWith(join(outer, sep));
  if (!isIn(from, to) && !isIn(to, from)) return;
  throw new PhxError('DIR_FOREIGN', `Cannot make a cluster in ${target}: it overlaps with the copy in ${dir}.`, {
    hint: 'The copy is only read, so the cluster needs a directory of its own. Name another one, or move the copy away first.',
  });
}

const withoutLinks = (path: string): string =>
  existsSync(path) ? realpathSync(path) : join(withoutLinks(dirname(path)), basename(path));
