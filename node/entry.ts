import { readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';

/** The program's entry point in this installation: cli/main.ts in a checkout, or dist/cli/main.js in a package. */
export const ENTRY = fileURLToPath(
  new URL(import.meta.url.endsWith('.ts') ? '../cli/main.ts' : './main.js', import.meta.url),
);

/** Returns the version in package.json. */
export function version(): string {
  for (const place of ['../package.json', '../../package.json']) {
    try {
      const read = JSON.parse(readFileSync(new URL(place, import.meta.url), 'utf8')) as {
        name?: string;
        version?: string;
      };
      if (read.name === 'phxsql' && read.version !== undefined) return read.version;
    } catch {
      // Try the next place: dist/ is one level deeper than the sources.
    }
  }
  return '0.0.0';
}
