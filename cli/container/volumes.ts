// Refuses to start a container whose volumes would hide or lose data.

import { accessSync, constants, existsSync, readdirSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { PhxError } from '../../base/errors.ts';
import { parseMounts } from '../../node/process/host-checks.ts';
import { say } from '../output.ts';
import {
  ADOPTION_MARK,
  DATA_DIR,
  hasInDataDir,
  MYSQL_VOLUME,
  NODE_FOLDER,
  OWN_VOLUME,
  RETURNING_DIR,
} from './places.ts';

export const refusal = (message: string, hint: string): PhxError => new PhxError('DIR_FOREIGN', message, { hint });
const has = (...path: readonly string[]): boolean => existsSync(join(...path));

/** deploy/container/entrypoint.sh takes the same words. */
export const wantsAdoption = (): boolean => ['1', 'true', 'yes'].includes(process.env['PHXSQL_ADOPT'] ?? '');

/** Returns true if the data of the official image is to be adopted now. @throws PhxError DIR_FOREIGN */
export function checkVolumes(role: 'single' | 'setup' | 'member'): boolean {
  const hasOwnData = hasInDataDir('mysql') || hasInDataDir('store');
  const hasOfficialData = has(MYSQL_VOLUME, 'ibdata1') || has(MYSQL_VOLUME, 'mysql.ibd');
  const isMounted = parseMounts(readFileSync('/proc/self/mountinfo', 'utf8')).some(
    ({ point }) => point === MYSQL_VOLUME,
  );
  if (has(OWN_VOLUME, NODE_FOLDER) || has(OWN_VOLUME, 'ibdata1'))
    throw refusal(`The volume at ${OWN_VOLUME} has its data in another layout.`, `Mount it at ${MYSQL_VOLUME}.`);
  if (has(MYSQL_VOLUME, 'mysql', 'ibdata1'))
    throw refusal(`The volume at ${MYSQL_VOLUME} has its data in another layout.`, `Mount it at ${OWN_VOLUME}.`);
  if (has(RETURNING_DIR)) throw refusal('This volume is half returned to the mysql image.', 'Run return-volume again.');
  if (isMounted && !isReadable(MYSQL_VOLUME)) {
    if (wantsAdoption()) requireWritable(MYSQL_VOLUME);
    throw refusal(
      `User ${process.getuid?.()} cannot read ${MYSQL_VOLUME}, which may hold data and was left untouched.`,
      `If it is a volume of the mysql image, take a backup, and set PHXSQL_ADOPT=1. Otherwise run \`chown -R ${process.getuid?.()}\` on that folder of the host.`,
    );
  }
  if (hasOwnData && (hasOfficialData || (DATA_DIR === OWN_VOLUME && has(MYSQL_VOLUME, NODE_FOLDER, 'mysql')))) {
    throw refusal(
      `There is data in both ${DATA_DIR} and ${MYSQL_VOLUME}, and nothing was changed.`,
      DATA_DIR !== OWN_VOLUME
        ? `The node's data is in the folder ${NODE_FOLDER}. Move either that folder or all other files out of the volume.`
        : 'Mount only the volume whose data you want. `docker inspect` names both. Compose keeps an anonymous volume until `docker compose down`.',
    );
  }
  if (isMounted && DATA_DIR === OWN_VOLUME)
    say(`warning: ${MYSQL_VOLUME} is not used, because this node has its data in ${OWN_VOLUME}. Keep that volume.`);
  const adopts = !hasOwnData && (hasOfficialData || has(ADOPTION_MARK));
  if (adopts && (role === 'member' || !wantsAdoption())) {
    throw refusal(
      hasOfficialData && !has(ADOPTION_MARK)
        ? `${MYSQL_VOLUME} holds the data of a MySQL server, which was left untouched.`
        : `The adoption of the data in ${MYSQL_VOLUME} has not finished.`,
      role === 'member'
        ? 'Give this volume and PHXSQL_ADOPT=1 to the service `setup` of a new cluster, as deploy/compose.adopt.yaml does.'
        : 'Take a backup, and set PHXSQL_ADOPT=1 to use this data with its accounts and passwords.',
    );
  }
  if (isMounted && !hasOwnData && !adopts) refuseOtherFolders();
  requireWritable(has(DATA_DIR) ? DATA_DIR : MYSQL_VOLUME);
  if (adopts && hasOfficialData)
    requireWritable(has(MYSQL_VOLUME, 'ibdata1') ? join(MYSQL_VOLUME, 'ibdata1') : MYSQL_VOLUME);
  if (wantsAdoption() && role !== 'member' && !adopts && !hasOwnData) {
    throw refusal(
      `PHXSQL_ADOPT is set, but ${MYSQL_VOLUME} has no data.`,
      "Check the volume's name, or remove the variable.",
    );
  }
  return adopts;
}

/** Such a folder may be the datadir of a server, which a new and empty database would hide. MySQL refuses it too. */
function refuseOtherFolders(): void {
  const other = readdirSync(MYSQL_VOLUME, { withFileTypes: true }).find(
    (entry) => entry.isDirectory() && !entry.name.startsWith('.') && ![NODE_FOLDER, 'lost+found'].includes(entry.name),
  );
  if (other === undefined) return;
  throw refusal(
    `${MYSQL_VOLUME} is not empty: it holds the folder ${other.name}, which was left untouched.`,
    `If that is MySQL's datadir, mount that folder itself at ${MYSQL_VOLUME}, and set PHXSQL_ADOPT=1. Otherwise move it away.`,
  );
}

function isReadable(folder: string): boolean {
  try {
    accessSync(folder, constants.R_OK | constants.X_OK);
    return true;
  } catch {
    return false;
  }
}

function requireWritable(path: string): void {
  try {
    accessSync(path, constants.R_OK | constants.W_OK);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'EROFS')
      throw refusal(`${path} is read-only.`, 'Mount it without :ro.');
    const [own, owner] = [process.getuid?.(), statSync(path).uid];
    const asOwner = owner === 0 ? '' : `, or run the container with --user ${owner}`;
    const adoption = wantsAdoption() ? '' : ' If it holds the data of the mysql image, set PHXSQL_ADOPT=1.';
    throw refusal(
      `User ${own} cannot write ${path}, which belongs to user ${owner}.`,
      `Run \`chown -R ${own}\` on that folder of the host${asOwner}.${adoption}`,
    );
  }
}
