import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { inHistory, RELEASE, unpackBuild } from '../../support/older-build.ts';
import { ours, startOurs } from './ours.ts';
import type { Rig } from './rig.ts';

/** The released PhxSQL with its default settings. Our write gaps and our memory are compared with its own. */
export const release: Rig = {
  name: 'release',
  title: 'PhxSQL 0.1.0',
  mayLose: ours.mayLose,
  up: async ({ env }) => {
    if (!inHistory(RELEASE)) throw new Error(`This clone lacks commit ${RELEASE}. Run git fetch --unshallow.`);
    const folder = mkdtempSync(join(tmpdir(), 'phx-bench-release-'));
    const remove = (): void => rmSync(folder, { recursive: true, force: true });
    try {
      const running = await startOurs({ program: unpackBuild(RELEASE, folder), startEnv: env });
      return { ...running, down: () => running.down().finally(remove) };
    } catch (error) {
      remove();
      throw error;
    }
  },
};
