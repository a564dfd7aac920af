// Lists the files of this project, also in a copy that is not a git clone.

import { spawnSync } from 'node:child_process';
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join, matchesGlob } from 'node:path';
import { fileURLToPath } from 'node:url';

const ROOT = fileURLToPath(new URL('../..', import.meta.url));

/** Returns paths relative to the root. It asks git if it can, because git also knows what the developer ignores. */
export function projectFiles(): readonly string[] {
  const args = ['ls-files', '--cached', '--others', '--exclude-standard', '-z'];
  const git = existsSync(join(ROOT, '.git')) ? spawnSync('git', args, { cwd: ROOT, encoding: 'utf8' }) : null;
  if (git?.status === 0) {
    return [...new Set(git.stdout.split('\0'))].filter((path) => path !== '' && existsSync(join(ROOT, path)));
  }
  const ignored = readFileSync(join(ROOT, '.gitignore'), 'utf8').match(/^[^!#\s/]+/gm) ?? [];
  return filesBelow('', ['.git', ...ignored]);
}

function filesBelow(folder: string, ignored: readonly string[]): readonly string[] {
  return readdirSync(join(ROOT, folder), { withFileTypes: true })
    .filter(({ name }) => !ignored.some((pattern) => matchesGlob(name, pattern)))
    .flatMap((entry) =>
      entry.isDirectory() ? filesBelow(join(folder, entry.name), ignored) : join(folder, entry.name),
    );
}
