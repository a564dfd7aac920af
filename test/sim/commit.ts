import { execFileSync } from 'node:child_process';
import { fileURLToPath } from 'node:url';

/** A seed names a run only together with this. */
export function commitNow(): string {
  try {
    const cwd = fileURLToPath(new URL('../..', import.meta.url));
    return execFileSync('git', ['describe', '--always', '--dirty', '--abbrev=12'], { cwd, encoding: 'utf8' }).trim();
  } catch {
    return 'unknown (no git)';
  }
}
