import { execFileSync } from 'node:child_process';
import { fileURLToPath } from 'node:url';

/** Returns the current git commit. A seed reproduces a run only at the same commit. */
export function commitNow(): string {
  try {
    const cwd = fileURLToPath(new URL('../..', import.meta.url));
    return execFileSync('git', ['describe', '--always', '--dirty', '--abbrev=12'], { cwd, encoding: 'utf8' }).trim();
  } catch {
    return 'unknown (no git)';
  }
}
