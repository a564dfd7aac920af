// Runs other builds of PhxSQL beside the one of this checkout.

import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { buildUnavailable, RELEASE, unpackBuild } from '../../support/older-build.ts';
import { ours, startBuild } from './ours.ts';
import type { Rig } from './rig.ts';

export const programIn = (checkout: string): string => join(checkout, 'bin', 'phxsql.js');

/** The newest release, from the git history. It always has its default settings. */
export const release: Rig = {
  name: 'release',
  title: `release ${RELEASE}`,
  mayLose: ours.mayLose,
  up: (options) => {
    const obstacle = buildUnavailable(RELEASE);
    if (obstacle !== null) throw new Error(obstacle);
    const folder = join(options.hosts[0].dir, 'release');
    if (!existsSync(folder)) unpackBuild(RELEASE, folder);
    return startBuild(programIn(folder), { ...options, settings: '' });
  },
};

/** The build in another checkout, which needs its own node_modules. Its name is the absolute path `dir`. */
export const checkout = (dir: string): Rig => ({
  name: dir,
  title: `PhxSQL in ${dir}`,
  mayLose: ours.mayLose,
  up: (options) => startBuild(programIn(dir), options),
});
