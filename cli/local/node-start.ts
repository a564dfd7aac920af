import { spawn } from 'node:child_process';
import { closeSync, mkdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { PhxError } from '../../base/errors.ts';
import type { NodeConfig } from '../../node/config/config.ts';
import { ENTRY } from '../../node/entry.ts';
import { openLog } from '../../node/files.ts';
import { readLivePids } from '../../node/process/pids-file.ts';
import { identify, processesOf, signalProcess } from '../../node/process/processes.ts';

/** A node in the background, as `phxsql node --config FILE &` would run it. */
export type StartedNode = Readonly<{
  /** False: it ran already, started by whomever. */
  started: boolean;
  /** Throws UNAVAILABLE, with the last words of its log, once it has ended. */
  check: () => void;
}>;

export function startNode(config: NodeConfig): StartedNode {
  // One that systemd has just started has neither lock nor pids yet: a second one would keep it from ever getting them.
  const beginning = processesOf(config.file).length > 0;
  if (beginning || readLivePids(config.dataDir).supervisor !== null) return { started: false, check: () => {} };
  const logDir = join(config.dataDir, 'log');
  mkdirSync(logDir, { recursive: true, mode: 0o700 });
  const logFile = join(logDir, 'supervisor.log');
  const output = openLog(logFile);
  const child = spawn(process.execPath, [ENTRY, 'node', '--config', config.file], {
    stdio: ['ignore', output, output],
    detached: true,
  });
  closeSync(output);
  let ended: string | null = null;
  child.on('exit', (code, signal) => {
    ended = signal ?? `status ${code}`;
  });
  child.on('error', (error) => {
    ended = error.message;
  });
  child.unref();
  const check = (): void => {
    if (ended === null || readLivePids(config.dataDir).supervisor !== null) return;
    // Whoever starts the node here (a container, systemd) was faster, and has not written its pids yet.
    if (/: in use\b/.test(lastLine(logFile))) return;
    throw new PhxError('UNAVAILABLE', `start node ${config.node}: it ended (${ended}): ${lastLine(logFile)}`, {
      hint: `its log is ${logFile}`,
    });
  };
  return { started: true, check };
}

/** Asks the supervisor of the node to end. False: none runs on this machine. */
export function askNodeToStop(dataDir: string): boolean {
  const { supervisor } = readLivePids(dataDir);
  const id = supervisor === null ? null : identify(supervisor);
  return id !== null && signalProcess(id, 'SIGTERM');
}

export function lastLine(file: string): string {
  const lines = readFileSync(file, 'utf8').trimEnd().split('\n');
  return lines.filter((line) => line.startsWith('phxsql:')).at(-1) ?? lines.at(-1) ?? '';
}
