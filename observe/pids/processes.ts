import { readdirSync, readFileSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { delay } from '../../base/async.ts';
import type { Clock } from '../../base/ports.ts';
import { isSameFile, openFilesOf, sharesPath } from '../../base/system/process-files.ts';
import { systemClock } from '../../base/system/system-clock.ts';
import { optionFileOfMysqld } from '../../mysqld/host/mysqld-process.ts';

/**
 * Finds the processes of a node or cluster in /proc. Pids are reused, so a process is identified by its pid and start
 * time. It counts as ours only by the mark in its environment or by its command line, and only if the path there
 * names the same directory for it as for us.
 */
export type ProcessId = Readonly<{ pid: number; startTicks: number }>;

/** This variable is set for every process that we start, and names the directory that it belongs to. */
export const MARK = 'PHXSQL_PROCESS_OF';

const POLL_MS = 20;
/** An exit that takes longer hangs in the kernel. */
const EXIT_MS = 1000;

/** What /proc/PID/stat says, or null if there is no such process (one that only waits to be reaped counts as none). */
function statOf(pid: number): Readonly<{ parent: number; exiting: boolean; startTicks: number }> | null {
  const text = readProc(pid, 'stat');
  if (text === null) return null;
  // The command name, in parentheses, may hold spaces and parentheses itself.
  const [state = '', ...numbers] = text.slice(text.lastIndexOf(')') + 2).split(' ');
  const [parent = 0, flags = 0, threads = 0, startTicks = 0] = [0, 5, 16, 18].map((i) => Number(numbers[i]));
  // The main thread may be dead while other threads still wait for a disk and keep all files open.
  if (state === 'X' || (state === 'Z' && threads <= 1)) return null;
  return { parent, exiting: state === 'Z' || (flags & PF_EXITING) !== 0, startTicks };
}

/** From include/linux/sched.h: the process is exiting, and its memory and command line are already gone. */
const PF_EXITING = 4;

/** Start time in clock ticks since boot. */
export function startTicksOf(pid: number): number | null {
  return statOf(pid)?.startTicks ?? null;
}

/** Its resident memory, or null if there is no such process. */
export function residentBytes(pid: number): number | null {
  const kib = /^VmRSS:\s+(\d+) kB$/m.exec(readProc(pid, 'status') ?? '')?.[1];
  return kib === undefined ? null : Number(kib) * 1024;
}

export function identify(pid: number): ProcessId | null {
  const startTicks = startTicksOf(pid);
  return startTicks === null ? null : { pid, startTicks };
}

export function isAlive(id: ProcessId): boolean {
  return startTicksOf(id.pid) === id.startTicks;
}

export function commandLineOf(pid: number): readonly string[] {
  const text = readProc(pid, 'cmdline');
  return text === null || text === '' ? [] : text.replace(/\0$/, '').split('\0');
}

/** A cluster on one machine also owns the processes of its `node-N` directories. Other directories below are foreign. */
export type DirKind = 'node' | 'cluster';

const isNodeDir = (dir: string): boolean => /^node-\d+$/.test(basename(dir));

/** Returns true if the process runs for the node or cluster in `dir`. */
export function belongsTo(pid: number, dir: string, kind: DirKind = 'cluster'): boolean {
  const owner = markOf(pid) ?? ownerByCommand(commandLineOf(pid));
  if (owner === null) return false;
  const isNamed = owner === dir || (kind === 'cluster' && dirname(owner) === dir && isNodeDir(owner));
  return isNamed && sharesPath(pid, owner);
}

/** An exiting process has no command line, environment or open files left to recognise it by. */
export const isExiting = (pid: number): boolean => statOf(pid)?.exiting === true;

/**
 * Checks a supervisor or manager that a pid file in `dir` names: it must be alive and have that directory's lock open.
 * The pid and start time alone can recur after a reboot, and a copy of a directory names the original's processes.
 */
export function runsDirectory(id: ProcessId, dir: string): boolean {
  if (!isAlive(id)) return false;
  const files = openFilesOf(id.pid);
  // The files of another user's process are hidden, so the pid file is all that we have.
  if (files === null || isExiting(id.pid)) return true;
  return files.some(({ path, link }) => {
    if (path.endsWith('/lock/LOCK')) return isSameFile(link, join(dir, 'lock', 'LOCK'));
    const locked = dirname(dirname(path));
    return path.endsWith('/lock/LOCK (deleted)') && isSameFile(locked, dir) && sharesPath(id.pid, locked);
  });
}

/** The directory in the process's mark, or null if we did not start it. */
export const markOf = (pid: number): string | null => givenTo(pid, MARK);

/** The systemd unit that starts the process again whenever it ends (deploy/phxsql@.service), or null. */
export const unitOf = (pid: number): string | null => givenTo(pid, 'PHXSQL_UNIT');

function givenTo(pid: number, name: string): string | null {
  return environmentOf(pid)?.[name] ?? null;
}

/** The environment that it started with. Null if it is gone or belongs to another user. */
export function environmentOf(pid: number): Readonly<Record<string, string>> | null {
  const text = readProc(pid, 'environ');
  if (text === null) return null;
  return Object.fromEntries(
    text.split('\0').flatMap((entry) => {
      const at = entry.indexOf('=');
      return at < 0 ? [] : [[entry.slice(0, at), entry.slice(at + 1)]];
    }),
  );
}

/**
 * Returns the directory of the node that a command line runs for, or null. A node that was started by hand has no
 * mark, and the mark of another user's process cannot be read.
 */
export function ownerByCommand(command: readonly string[]): string | null {
  const optionFile = optionFileOfMysqld(command);
  if (optionFile?.endsWith('/run/my.cnf')) return dirname(dirname(optionFile));
  const config = configOfNode(command);
  // Only in a cluster on one machine does the place of the configuration tell the place of the data.
  return config?.endsWith('/node.toml') && isNodeDir(dirname(config)) ? dirname(config) : null;
}

/** Returns the configuration file if the command runs a node or one of its components, and otherwise null. */
function configOfNode(command: readonly string[]): string | null {
  // Node's own flags come first.
  const [script = '', ...rest] = command.slice(1 + command.slice(1).findIndex((word) => !word.startsWith('--')));
  if (!/\/(cli\/main\.[jt]s|phxsql(\.js)?)$/.test(script)) return null;
  const words = rest.flatMap((word) => (word.startsWith('--config=') ? word.split(/=(.*)/s, 2) : [word]));
  const at = words.lastIndexOf('--config');
  // `phxsql node --config FILE` is the node, but `phxsql node stop` is an operator's command.
  const isNode =
    words[0] === 'node' && words.slice(1).every((word, i) => word.startsWith('-') || words[i] === '--config');
  return at >= 0 && (isNode || words[0] === 'internal') ? (words[at + 1] ?? null) : null;
}

/** The processes that run the node of this configuration file, even if they have no lock or pid file yet. */
export function processesWithConfig(file: string): readonly ProcessId[] {
  return otherProcesses((pid) => configOfNode(commandLineOf(pid)) === file && sharesPath(pid, file));
}

/**
 * Every process of `dir` except this one and its ancestors (bin/phxsql.js under an older Node). `known` comes from a
 * pid file, which is the only way to tell whose an exiting process is.
 */
export function processesOf(
  dir: string,
  kind: DirKind = 'cluster',
  known: readonly ProcessId[] = [],
): readonly ProcessId[] {
  return otherProcesses(
    (pid) => belongsTo(pid, dir, kind) || known.some((id) => id.pid === pid && isAlive(id) && isExiting(pid)),
  );
}

function otherProcesses(matches: (pid: number) => boolean): readonly ProcessId[] {
  const line = lineage();
  // Each is identified before it is examined, so a pid that is reused in between gets no signal.
  return allPids()
    .filter((pid) => !line.has(pid))
    .map(identify)
    .filter((id) => id !== null)
    .filter(({ pid }) => matches(pid));
}

function allPids(): readonly number[] {
  return readdirSync('/proc')
    .filter((name) => /^\d+$/.test(name))
    .map(Number);
}

/** False if it was gone already. */
export function signalProcess(id: ProcessId, signal: NodeJS.Signals): boolean {
  if (!isAlive(id)) return false;
  try {
    return process.kill(id.pid, signal);
  } catch {
    return false; // It has exited or is not ours to signal. The caller waits to find out which.
  }
}

/** Waits until all are gone, and returns those that are left after `timeoutMs`. */
export async function waitGone(
  ids: readonly ProcessId[],
  timeoutMs: number,
  clock: Clock = systemClock,
): Promise<readonly ProcessId[]> {
  const deadline = clock.now() + timeoutMs;
  for (;;) {
    const left = ids.filter(isAlive);
    if (left.length === 0 || clock.now() >= deadline) return left;
    await delay(clock, POLL_MS);
  }
}

/** Kills every process of `dir`. Returns those that survive `timeoutMs`, as on a stalled disk. */
export async function killAllOf(
  dir: string,
  timeoutMs: number,
  clock: Clock = systemClock,
  kind: DirKind = 'cluster',
  known: readonly ProcessId[] = [],
): Promise<readonly ProcessId[]> {
  const deadline = clock.now() + timeoutMs;
  for (;;) {
    // Look again each time, because a supervisor may start a child just before it dies.
    const found = processesOf(dir, kind, known);
    if (found.length === 0) break;
    for (const id of found) signalProcess(id, 'SIGKILL');
    const left = await waitGone(found, Math.max(0, deadline - clock.now()), clock);
    if (left.length > 0 && clock.now() >= deadline) return left;
  }
  // The owner of the other exiting processes cannot be told any more. They are gone in a moment.
  const exiting = allPids().filter(isExiting).map(identify);
  await waitGone(
    exiting.filter((id) => id !== null),
    EXIT_MS,
    clock,
  );
  return [];
}

export function describeProcess(id: ProcessId): string {
  const command = commandLineOf(id.pid).join(' ');
  return `${id.pid} (${command.length > 120 ? `${command.slice(0, 117)}...` : command})`;
}

function lineage(): ReadonlySet<number> {
  const line = new Set<number>();
  for (let pid = process.pid; pid > 1 && !line.has(pid); pid = statOf(pid)?.parent ?? 0) line.add(pid);
  return line;
}

function readProc(pid: number, file: 'stat' | 'status' | 'cmdline' | 'environ'): string | null {
  try {
    return readFileSync(`/proc/${pid}/${file}`, 'utf8');
  } catch {
    return null; // The process is gone or belongs to another user.
  }
}
