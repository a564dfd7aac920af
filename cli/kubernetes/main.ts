// Runs `phxsql internal kubernetes TASK`. Only the pods and jobs of the Helm chart (deploy/helm/phxsql) call it.

import { PhxError } from '../../base/errors.ts';
import { exitOnError, exitWith } from '../exit.ts';
import { readRelease } from './release.ts';

const [, , , , task] = process.argv;

await exitOnError(async () => {
  const release = readRelease(process.env);
  if (task === 'node') return (await import('./pod.ts')).runPod(release);
  if (task !== 'prepare' && task !== 'finish' && task !== 'renew') {
    throw new PhxError('CONFIG_INVALID', 'The task must be node, prepare, finish or renew.');
  }
  await (await import('./jobs.ts')).runJob(task, release);
  return await exitWith(0);
});
