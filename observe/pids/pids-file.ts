import { mkdirSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import type { NodePids } from '../../base/messages/ipc.ts';
import { writeAtomically } from '../../base/system/durable-file.ts';
import { belongsTo, isAlive, isExiting, type ProcessId, runsDirectory, startTicksOf } from './processes.ts';

/** The file with a node's process ids. It has their start times too, so a reused pid is not mistaken for ours. */
export type PidsFile = Readonly<{ pids: NodePids; startTicks: Readonly<Record<string, number>> }>;

export const NO_PIDS: NodePids = {
  supervisor: null,
  mysqld: null,
  binlogsvr: null,
  agent: null,
  sync: null,
  monitor: null,
  proxy: [],
};

const pathOf = (nodeDir: string): string => join(nodeDir, 'run', 'pids.json');

export function writePids(nodeDir: string, pids: NodePids): void {
  const startTicks: Record<string, number> = {};
  for (const pid of allPids(pids)) {
    const ticks = startTicksOf(pid);
    if (ticks !== null) startTicks[pid] = ticks;
  }
  mkdirSync(dirname(pathOf(nodeDir)), { recursive: true });
  writeAtomically(pathOf(nodeDir), `${JSON.stringify({ pids, startTicks } satisfies PidsFile)}\n`, 'fleeting');
}

function read(nodeDir: string): PidsFile {
  try {
    return JSON.parse(readFileSync(pathOf(nodeDir), 'utf8')) as PidsFile;
  } catch {
    return { pids: NO_PIDS, startTicks: {} }; // The node has never started, or a full disk cut the file short.
  }
}

/** The processes of the last run that are alive or still exiting. */
export function knownProcesses(nodeDir: string): readonly ProcessId[] {
  return Object.entries(read(nodeDir).startTicks)
    .map(([pid, startTicks]) => ({ pid: Number(pid), startTicks }))
    .filter(isAlive);
}

/** The live processes of the last run, by component. */
export function readLivePids(nodeDir: string): NodePids {
  const file = read(nodeDir);
  const idOf = (pid: number): ProcessId => ({ pid, startTicks: file.startTicks[pid] ?? -1 });
  const { supervisor } = file.pids;
  const isCurrent = supervisor !== null && runsDirectory(idOf(supervisor), nodeDir);
  // Without its supervisor the file may be stale or a copy, so each process must show whose it is.
  const isOurs = (pid: number): boolean => isCurrent || belongsTo(pid, nodeDir, 'node') || isExiting(pid);
  const live = (pid: number | null): number | null => (pid !== null && isAlive(idOf(pid)) && isOurs(pid) ? pid : null);
  return {
    supervisor: isCurrent ? supervisor : null,
    mysqld: live(file.pids.mysqld),
    binlogsvr: live(file.pids.binlogsvr),
    agent: live(file.pids.agent),
    sync: live(file.pids.sync),
    monitor: live(file.pids.monitor ?? null),
    proxy: file.pids.proxy.filter((pid) => live(pid) !== null),
  };
}

export function allPids(pids: NodePids): readonly number[] {
  const named = [pids.supervisor, pids.mysqld, pids.binlogsvr, pids.agent, pids.sync, pids.monitor].filter(
    (pid) => pid !== null,
  );
  return [...new Set([...named, ...pids.proxy])];
}
