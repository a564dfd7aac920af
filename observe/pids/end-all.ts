// Ends whatever still runs in a node's or a cluster's directory.

import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { PhxError } from '../../base/errors.ts';
import type { Clock } from '../../base/ports.ts';
import { openFilesOf } from '../../base/system/process-files.ts';
import { knownProcesses, readLivePids } from './pids-file.ts';
import { type DirKind, describeProcess, killAllOf, type ProcessId, signalProcess, waitGone } from './processes.ts';

/** A process that SIGKILL does not end by then hangs in the kernel (a stalled disk). */
const KILL_MS = 15_000;

export const nodeDirsIn = (dir: string): readonly string[] =>
  readdirSync(dir)
    .filter((name) => /^node-\d+$/.test(name))
    .map((name) => join(dir, name));

/**
 * The processes of a node whose supervisor is another process, and is seen to hold the lock. A supervisor that was
 * started by hand has no mark, and its command line may name the directory in any way.
 */
function underLock(nodeDir: string): readonly ProcessId[] {
  const { supervisor } = readLivePids(nodeDir);
  const isOther = supervisor !== null && supervisor !== process.pid && openFilesOf(supervisor) !== null;
  return isOther ? knownProcesses(nodeDir) : [];
}

/**
 * Kills every process of `dir`, a cluster's or a node's directory. @throws PhxError TIMEOUT naming those that survive
 */
export async function endAllOf(dir: string, kind: DirKind, clock: Clock): Promise<void> {
  const dirs = [dir, ...(kind === 'cluster' ? nodeDirsIn(dir) : [])];
  const known = dirs.flatMap(knownProcesses);
  const running = dirs.flatMap(underLock);
  for (const id of running) signalProcess(id, 'SIGKILL');
  const stuck = await waitGone(running, KILL_MS, clock);
  const left = stuck.length > 0 ? stuck : await killAllOf(dir, KILL_MS, clock, kind, known);
  if (left.length === 0) return;
  throw new PhxError(
    'TIMEOUT',
    `These processes of ${dir} are still there ${KILL_MS} ms after SIGKILL: ${left.map(describeProcess).join(', ')}`,
    {
      hint: 'A process that survives SIGKILL is waiting for its disk. Check the disk.',
    },
  );
}
