// Runs `phxsql internal container TASK ARGS`. Only the image's entry point (deploy/container/entrypoint.sh) calls it.

import { PhxError } from '../../base/errors.ts';
import { exitOnError, exitWith } from '../exit.ts';

const [task, ...args] = process.argv.slice(4);

await exitOnError(async () => {
  if (task === 'node') return (await import('./node.ts')).runContainerNode(args);
  if (task === 'check-volume') return (await import('./adopt-volume.ts')).checkOfficialVolume();
  if (task === 'return-volume') return (await import('./return-volume.ts')).returnVolume();
  if (task !== 'init' && task !== 'restore') {
    throw new PhxError('CONFIG_INVALID', 'The task must be node, init, restore, check-volume or return-volume.');
  }
  await (await import('./compose-setup.ts')).runSetup(task, args);
  return await exitWith(0);
});
