// Ends whatever still runs in a node's or a cluster's directory.

import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { PhxError } from '../../base/errors.ts';
import type { Clock } from '../../base/ports.ts';
import { knownProcesses } from './pids-file.ts';
import { type DirKind, describeProcess, killAllOf } from './processes.ts';

/** A process that SIGKILL does not end by then hangs in the kernel (a stalled disk). */
const KILL_MS = 15_000;

const nodeDirsIn = (dir: string): readonly string[] =>
  readdirSync(dir)
    .filter((name) => /^node-\d+$/.test(name))
    .map((name) => join(dir, name));

/**
 * Kills every process of `dir`, a cluster's or a node's directory. @throws PhxError TIMEOUT naming those that survive
 */
export async function endAllOf(dir: string, kind: DirKind, clock: Clock): Promise<void> {
  const known = [dir, ...(kind === 'cluster' ? nodeDirsIn(dir) : [])].flatMap(knownProcesses);
  const left = await killAllOf(dir, KILL_MS, clock, kind, known);
  if (left.length === 0) return;
  throw new PhxError(
    'TIMEOUT',
    `These processes of ${dir} are still there ${KILL_MS} ms after SIGKILL: ${left.map(describeProcess).join(', ')}`,
    {
      hint: 'A process that survives SIGKILL is waiting for its disk. Check the disk.',
    },
  );
}
