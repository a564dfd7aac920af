/** `phxsql cluster stop` and `phxsql cluster destroy`. */
import { createInterface } from 'node:readline/promises';
import { PhxError } from '../../../base/errors.ts';
import { systemClock } from '../../../base/system/system-clock.ts';
import { absoluteDir, existingCluster, nodeDirOf } from '../../local/cluster-dir.ts';
import { killCluster, removeCluster, stopCluster } from '../../local/cluster-stop.ts';
import { killedField, warnIfKilled } from '../../local/killed-servers.ts';
import { report, say } from '../../output.ts';

/** `phxsql cluster stop` */
export async function clusterStop(flags: Readonly<{ dir: string; json?: true }>): Promise<void> {
  const dir = absoluteDir(flags.dir);
  const cluster = existingCluster(dir);
  const since = systemClock.wall();
  const ran = await stopCluster(dir, cluster, systemClock, say);
  const killed: number[] = [];
  for (const { id } of cluster.nodes) if (await warnIfKilled(id, nodeDirOf(dir, id), since)) killed.push(id);
  const text = ran ? `The cluster in ${dir} has stopped.` : `The cluster in ${dir} was not running.`;
  await report(flags.json, { dir, ran, ...killedField(killed) }, text);
}

/** `phxsql cluster destroy` */
export async function clusterDestroy(flags: Readonly<{ dir: string; yes?: true; json?: true }>): Promise<void> {
  const dir = absoluteDir(flags.dir);
  existingCluster(dir);
  if (!flags.yes) await confirmDestroy(dir);
  await killCluster(dir, systemClock);
  await removeCluster(dir);
  await report(flags.json, { dir, destroyed: true }, `The cluster in ${dir} was destroyed.`);
}

async function confirmDestroy(dir: string): Promise<void> {
  if (!process.stdin.isTTY)
    throw new PhxError('CONFIG_INVALID', `Destroying ${dir} needs a confirmation.`, { hint: 'Add --yes.' });
  const terminal = createInterface({ input: process.stdin, output: process.stderr });
  const answer = await terminal.question(`Remove ${dir} with all its data? (yes/no) `).catch(() => 'no');
  terminal.close();
  if (answer.trim() !== 'yes') throw new PhxError('CANCELLED', `${dir} was not destroyed.`);
}
