// Unpacks an earlier build of PhxSQL from this repository's history.

import { execFileSync, spawnSync } from 'node:child_process';
import { mkdirSync, readdirSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';

const ROOT = fileURLToPath(new URL('../..', import.meta.url));

/** The commit of the newest release. */
export const RELEASE = '90ced364';
/** Version 0.4.0, whose log has no history, and whose sites cannot swap. */
export const FIFTH_RELEASE = '3c072071';
/** Version 0.3.0, whose master does not revoke the privileges that bypass the log. */
export const FOURTH_RELEASE = '05b80ba9';
/** Version 0.2.0, whose master does not drain. */
export const THIRD_RELEASE = '7858929a';
/** Version 0.1.0, which knows log version 2 and sends Paxos messages over gRPC. */
export const SECOND_RELEASE = '2f0aea64';
/** The preview, whose stores have format 1 or 2. */
export const FIRST_RELEASE = '1edcc8c';

/** Every release, the oldest first. */
export const RELEASES = [
  { name: 'the preview', commit: FIRST_RELEASE },
  { name: '0.1.0', commit: SECOND_RELEASE },
  { name: '0.2.0', commit: THIRD_RELEASE },
  { name: '0.3.0', commit: FOURTH_RELEASE },
  { name: '0.4.0', commit: FIFTH_RELEASE },
  { name: '0.5.0', commit: RELEASE },
] as const;

/** Returns false in a shallow clone that lacks the commit, and outside a git clone. */
export function inHistory(commit: string): boolean {
  return spawnSync('git', ['cat-file', '-e', `${commit}^{commit}`], { cwd: ROOT }).status === 0;
}

/** Says why the build of a commit cannot be unpacked, or returns null if it can. */
export const buildUnavailable = (commit: string): string | null =>
  inHistory(commit) ? null : `commit ${commit} is not in this clone: run git fetch --unshallow`;

/**
 * Returns the path of the build's bin/phxsql.js. It uses this checkout's packages, except for the mysql2 of its own time,
 * which fetches a server's RSA key without being asked.
 */
export function unpackBuild(commit: string, folder: string): string {
  mkdirSync(folder, { recursive: true });
  const archive = execFileSync('git', ['archive', commit], { cwd: ROOT, maxBuffer: 1 << 28 });
  execFileSync('tar', ['-x', '-C', folder], { input: archive });
  const [ours, its] = [join(ROOT, 'node_modules'), join(folder, 'node_modules')];
  mkdirSync(its);
  for (const name of readdirSync(ours))
    symlinkSync(join(ours, name === 'mysql2' ? 'mysql2-of-releases' : name), join(its, name));
  return join(folder, 'bin', 'phxsql.js');
}

/** Unpacks and compiles a build, whose processes then start sooner. Returns the path of its command. */
export function compileBuild(commit: string, folder: string): string {
  unpackBuild(commit, folder);
  execFileSync(process.execPath, [join(folder, 'deploy', 'build-dist.ts')]);
  return join(folder, 'dist', 'cli', 'main.js');
}
