// Removes the containers, networks, volumes and files of chaos runs.

import { spawnSync } from 'node:child_process';
import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { reasonOf } from '../../../base/errors.ts';
import { shell } from './shell.ts';

/**
 * The prefix of everything that a run creates outside its process. It contains the run's pid, as in `phxchaos123`. The
 * run's folder is created first and removed last, so that a later run can find the leftovers of a killed one.
 */
export type RunName = `phx${'chaos' | 'group'}${number}`;

export const makeFolder = (name: RunName): string => mkdtempSync(join(tmpdir(), `${name}-`));

/** Selects the folders whose run's process no longer exists. */
export function leftBehind(
  folders: readonly string[],
  runs: (pid: number) => boolean,
): readonly Readonly<{ name: RunName; folder: string }>[] {
  return folders.flatMap((folder) => {
    const [, name, pid] = /^(phx(?:chaos|group)(\d+))-/.exec(folder) ?? [];
    return name === undefined || runs(Number(pid)) ? [] : [{ name: name as RunName, folder }];
  });
}

/** Call this before creating anything, because it treats folders with our own pid as an earlier run's. */
export async function removeLeftovers(say: (line: string) => void): Promise<void> {
  const runs = (pid: number): boolean => pid !== process.pid && existsSync(`/proc/${pid}`);
  for (const { name, folder } of leftBehind(readdirSync(tmpdir()), runs)) {
    say(`removing what ${name} left`);
    await removeRun(name, join(tmpdir(), folder), say);
  }
}

/**
 * Removes the containers first, because they write to the folder. If that fails, the folder stays and the next run
 * tries again.
 */
export async function removeRun(
  name: RunName,
  folder: string,
  say: (line: string) => void,
  run: (argv: readonly string[]) => Promise<string> = shell,
): Promise<void> {
  const remove = async (listing: readonly string[], removing: readonly string[]): Promise<void> => {
    const all = (await run(['docker', ...listing])).split('\n');
    const own = all.filter((each) => each === name || each.startsWith(`${name}-`) || each.startsWith(`${name}_`));
    if (own.length > 0) await run(['docker', ...removing, ...own]);
  };
  try {
    await remove(['ps', '--all', '--format', '{{.Names}}'], ['rm', '--force', '--volumes']);
    await remove(['network', 'ls', '--format', '{{.Name}}'], ['network', 'rm']);
    await remove(['volume', 'ls', '--format', '{{.Name}}'], ['volume', 'rm']);
    const mounts = readFileSync('/proc/self/mounts', 'utf8').split('\n');
    const below = mounts.map((line) => line.split(' ')[1] ?? '').filter((path) => path.startsWith(`${folder}/`));
    // Unmount lazily, because a process that was just killed may still have files open.
    for (const path of below.reverse()) spawnSync('umount', ['-l', path]);
    rmSync(folder, { recursive: true, force: true });
  } catch (error) {
    say(`${name} is not removed, its files are in ${folder}: ${reasonOf(error)}`);
  }
}
