// Finds the disks of local nodes that do not answer, so that `phxsql doctor` reports them and does not hang on them.

import { spawn } from 'node:child_process';
import { join } from 'node:path';
import { nodePaths } from '../../../mysqld/host/files/node-paths.ts';
import { type Finding, fault } from './finding.ts';

const ANSWER_MS_MAX = 5_000;

export async function judgeHungDisks(nodeDirs: ReadonlyMap<number, string>): Promise<readonly Finding[]> {
  const remedy = 'Check the disk and its mount with dmesg. The other checks of its files were left out.';
  const judged = [...nodeDirs].map(async ([node, dir]) => {
    for (const path of [dir, join(dir, 'store'), nodePaths(dir).datadir]) {
      if (await hangs(path)) return [fault('disk', node, `has a disk that does not answer, at ${path}`, remedy)];
    }
    return [];
  });
  return (await Promise.all(judged)).flat();
}

/** Another process asks, because Node.js cannot exit while one of its threads waits for a disk. */
function hangs(path: string): Promise<boolean> {
  return new Promise((resolve) => {
    const child = spawn('stat', ['-f', '--', path], { stdio: 'ignore' });
    const end = (isHung: boolean): void => {
      clearTimeout(timer);
      if (isHung) child.kill('SIGKILL');
      resolve(isHung);
    };
    const timer = setTimeout(end, ANSWER_MS_MAX, true);
    child.on('error', () => end(false)).on('exit', () => end(false));
  });
}
