import { accessSync, constants, readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';

/** The program's entry point in this installation: cli/main.ts in a checkout, or dist/cli/main.js in a package. */
export const ENTRY = fileURLToPath(
  new URL(import.meta.url.endsWith('.ts') ? '../cli/main.ts' : './main.js', import.meta.url),
);

/**
 * Returns the flag with which `node` starts from the snapshot that deploy/newer-node.sh has put beside it, if there is
 * one. The builds from nodejs.org have theirs built in. Without one, Node compiles its own modules at each start.
 */
export function snapshotFlags(node = process.execPath): readonly string[] {
  // A package replaces Node.js and its snapshot together. The name has no version there, so that a supervisor which
  // outlives an upgrade still finds the file when it restarts a process.
  const file = [`${node}-${process.version}.snapshot`, `${node}.snapshot`].find(isReadable);
  return file === undefined ? [] : [`--snapshot-blob=${file}`];
}

function isReadable(file: string): boolean {
  try {
    accessSync(file, constants.R_OK);
    return true;
  } catch {
    return false;
  }
}

/** Returns the arguments with which this Node.js runs `phxsql ARGS`. */
export const programArgs = (...args: readonly string[]): string[] => [...snapshotFlags(), ENTRY, ...args];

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
