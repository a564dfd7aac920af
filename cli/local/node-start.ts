/** Starts a node in the background, and asks one to stop. */
import { spawn } from 'node:child_process';
import { closeSync, existsSync, mkdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { PhxError } from '../../base/errors.ts';
import type { NodeConfig } from '../../config/config.ts';
import { programArgs } from '../../node/entry.ts';
import { openLog } from '../../node/files.ts';
import { readLivePids } from '../../observe/pids/pids-file.ts';
import { identify, processesWithConfig, signalProcess } from '../../observe/pids/processes.ts';

/** A node in the background, as `phxsql node --config FILE &` would run it. */
export type StartedNode = Readonly<{
  /** False if the node was already running. */
  started: boolean;
  /** Once the node has exited, throws UNAVAILABLE with the last line of its log. */
  check: () => void;
}>;

export function startNode(config: NodeConfig): StartedNode {
  // A node that systemd has just started has no lock or pid file yet. A second one would keep it from getting them.
  const beginning = processesWithConfig(config.file).length > 0;
  if (beginning || readLivePids(config.dataDir).supervisor !== null) return { started: false, check: () => {} };
  const logDir = join(config.dataDir, 'log');
  mkdirSync(logDir, { recursive: true, mode: 0o700 });
  const logFile = join(logDir, 'supervisor.log');
  const output = openLog(logFile);
  const child = spawn(process.execPath, programArgs('node', '--config', config.file), {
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
    // A container or systemd started the node first, and it has not written its pid file yet.
    if (/: in use\b/.test(lastLine(logFile))) return;
    throw new PhxError(
      'UNAVAILABLE',
      `Cannot start node ${config.node}: its process exited (${ended}): ${lastLine(logFile)}`,
      {
        hint: `its log is ${logFile}`,
      },
    );
  };
  return { started: true, check };
}

/** Asks the node's supervisor to stop. Returns false if it does not run on this machine. */
export function askNodeToStop(dataDir: string): boolean {
  const { supervisor } = readLivePids(dataDir);
  const id = supervisor === null ? null : identify(supervisor);
  return id !== null && signalProcess(id, 'SIGTERM');
}

/** Returns a function that gives the last error with which the node has ended since this call, or null. */
export function watchStartErrors(dataDir: string): () => string | null {
  const file = join(dataDir, 'log', 'supervisor.log');
  const read = (): string => (existsSync(file) ? readFileSync(file, 'utf8') : '');
  const { length } = read();
  return () =>
    read()
      .slice(length)
      .match(/(?<=^phxsql: ).*/gm)
      ?.at(-1) ?? null;
}

export function lastLine(file: string): string {
  const lines = readFileSync(file, 'utf8').trimEnd().split('\n');
  return lines.filter((line) => line.startsWith('phxsql:')).at(-1) ?? lines.at(-1) ?? '';
}
