// Checks the option files of a container for what the official mysql image would use and a node does not.

import { globSync, readFileSync, statSync } from 'node:fs';
import { resolve } from 'node:path';
import { PhxError } from '../../base/errors.ts';
import { readText } from '../../base/system/text-file.ts';
import { type FoundOption, readOptions } from '../../config/input/option-file.ts';
import { variableName } from '../../config/input/option-names.ts';
import { parseMounts } from '../../node/process/host-checks.ts';
import { say } from '../output.ts';
import { DATA_DIR, MYSQL_VOLUME, OPTIONS_DIR, SCRIPTS_DIR } from './places.ts';

/** People mount option files in these places for the images of MySQL. */
const USUAL_FILES = [
  '/etc/my.cnf',
  '/etc/my.cnf.d/*.cnf',
  '/etc/mysql/*.cnf',
  '/etc/mysql/mysql.conf.d/*.cnf',
  `${OPTIONS_DIR}/*.cnf`,
];

const usualFiles = (): readonly string[] => USUAL_FILES.flatMap((pattern) => globSync(pattern).sort());

/** Returns null if the file cannot be read. A file that the node does not use must not keep it from starting. */
function optionsIn(path: string): readonly FoundOption[] | null {
  try {
    return readOptions({ kind: 'include', path }, readText).options;
  } catch (error) {
    if (error instanceof PhxError) return null;
    throw error;
  }
}

/** Warns of each file that has options for the server and is not among `used`. */
export function warnOfUnusedFiles(used: readonly string[], advice = `Mount it in ${OPTIONS_DIR}.`): void {
  for (const path of usualFiles()) {
    if (used.includes(path) || optionsIn(path)?.every(({ file }) => used.includes(file))) continue;
    // Docker creates a directory if the file to mount does not exist.
    const isDirectory = statSync(path, { throwIfNoEntry: false })?.isDirectory();
    say(`warning: ${path} is ignored. ${isDirectory ? 'It is a directory, so check the path of its mount.' : advice}`);
  }
}

/**
 * A datadir on a volume shows where the user expects the data to be kept, so no new data is created elsewhere. A node
 * that has data starts with a warning. Its own volume may well be a named one, and a refusal would tempt the user to
 * remove the container, and an anonymous volume with it.
 *
 * @throws PhxError CONFIG_INVALID
 */
export function checkOptions(data: 'new' | 'existing', moreFiles: readonly string[] = []): void {
  const options = [...usualFiles(), ...moreFiles].flatMap((path) => optionsIn(path) ?? []);
  const last = (variable: string): FoundOption | undefined =>
    options.findLast(({ name }) => variableName(name) === variable);
  if (data === 'new' && last('init_file') !== undefined) {
    say(
      `warning: the init file does not run. Mount it in ${SCRIPTS_DIR}, whose .sql files run when the data is created.`,
    );
  }
  const datadir = last('datadir');
  if (datadir === undefined) return;
  const volume = otherVolumeOf(String(datadir.value), readFileSync('/proc/self/mountinfo', 'utf8'));
  if (volume === null) return;
  const problem = `${datadir.where}: datadir is on the volume at ${volume}, but a node keeps its data in ${DATA_DIR}.`;
  if (data === 'new') {
    throw new PhxError('CONFIG_INVALID', problem, {
      hint: `Remove datadir, and mount a named volume at ${MYSQL_VOLUME}. If an earlier container ran with this option, its data is in the volume that it had at /var/lib/phxsql, so do not prune volumes.`,
    });
  }
  say(
    `warning: ${problem} The next container has this data only if it mounts the same volume at ${DATA_DIR}. \`docker inspect\` shows that volume's name.`,
  );
}

/** Returns the mount point of the volume that holds `path`. Returns null for the node's own, and for none that lasts. */
export function otherVolumeOf(path: string, mountinfo: string): string | null {
  const isWithin = (inner: string, outer: string): boolean => `${inner}/`.startsWith(`${outer}/`);
  const mount = parseMounts(mountinfo)
    .filter(({ point }) => isWithin(resolve(DATA_DIR, path), point))
    .toSorted((a, b) => a.point.length - b.point.length)
    .at(-1);
  if (mount === undefined || isWithin(DATA_DIR, mount.point)) return null;
  // A folder of the host outlasts the container even if it is on a tmpfs.
  return mount.type === 'tmpfs' && mount.root === '/' ? null : mount.point;
}
