// `phxsql config apply` asks a running supervisor with a signal, and the supervisor answers in a file.

import { existsSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { writeAtomically } from '../../base/system/durable-file.ts';
import { identify, type ProcessId } from '../../observe/pids/processes.ts';
import { ENTRY, version } from '../entry.ts';

/** This signal kills a supervisor that does not listen for it, so it is sent only to one for which `readApplyState` answers. */
export const APPLY_SIGNAL = 'SIGUSR2';

/** `mysqld` includes the agent, and `node` is every process but the supervisor. A witness may need `nothing`. */
export type RestartScope = 'nothing' | 'mysqld' | 'node';

/** The old processes have ended and the new ones are starting, or else nothing was touched. */
export type ApplyOutcome = Readonly<{ restarted: RestartScope }> | Readonly<{ refusal: string }>;

export type ApplyState = Readonly<{ answered: number; last: ApplyOutcome | null }>;

type ApplyFile = ProcessId & ApplyState & Readonly<{ program: string }>;

/** Identifies the installation that this process was loaded from. An upgrade changes it, even within one version. */
const PROGRAM = [ENTRY, version(), statSync(ENTRY, { throwIfNoEntry: false })?.ctimeMs].join(' ');

const fileOf = (dataDir: string): string => join(dataDir, 'run', 'apply.json');

export function writeApplyState(dataDir: string, state: ApplyState): void {
  const file = { ...identify(process.pid), program: PROGRAM, ...state };
  writeAtomically(fileOf(dataDir), `${JSON.stringify(file)}\n`, 'fleeting');
}

/** Returns null if the supervisor takes no requests, or runs another installation, so that it has to be replaced. */
export function readApplyState(dataDir: string, supervisor: ProcessId): ApplyState | null {
  try {
    const { pid, startTicks, program, answered, last } = JSON.parse(readFileSync(fileOf(dataDir), 'utf8')) as ApplyFile;
    const isCurrent = pid === supervisor.pid && startTicks === supervisor.startTicks && program === PROGRAM;
    return isCurrent ? { answered, last } : null;
  } catch {
    return null;
  }
}

const restartFileOf = (dataDir: string): string => join(dataDir, 'run', 'restart-wanted');

/** Makes the supervisor restart everything when it is next asked to apply the configuration. */
export function requestFullRestart(dataDir: string): void {
  writeFileSync(restartFileOf(dataDir), '');
}

/** Returns true once for each request. */
export function takeRestartRequest(dataDir: string): boolean {
  if (!existsSync(restartFileOf(dataDir))) return false;
  rmSync(restartFileOf(dataDir));
  return true;
}
