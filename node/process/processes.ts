import { readdirSync, readFileSync } from 'node:fs';
import { basename } from 'node:path';
import { delay } from '../../base/async.ts';
import type { Clock } from '../../base/ports.ts';
import { systemClock } from '../../base/system/system-clock.ts';

/**
 * Finds the processes of a node or cluster in /proc. Pids are reused, so a process is identified by its pid and start
 * time. It counts as ours only by the mark in its environment or by its command line.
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

/** Does this process belong to `dir` or something below it? */
export function belongsTo(pid: number, dir: string): boolean {
  const mark = markOf(pid);
  return mark === null ? commandBelongsTo(commandLineOf(pid), dir) : isInside(mark, dir);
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
 * Whether it is phxsql or mysqld with a path in `dir` as an argument. An editor with such a file open does not count.
 */
export function commandBelongsTo(command: readonly string[], dir: string): boolean {
  // Node's own flags come first.
  const [script = '', ...rest] = command.slice(1 + command.slice(1).findIndex((word) => !word.startsWith('--')));
  const paths = command.slice(1).map((word) => word.slice(word.startsWith('--') ? word.indexOf('=') + 1 : 0));
  if (!paths.some((path) => isInside(path, dir))) return false;
  // If mysqld runs through its own dynamic loader, its name is a later argument.
  if (command.some((word) => /^mysqld(-debug)?$/.test(basename(word)))) return true;
  // `phxsql node --config …` is the node, but `phxsql node stop` is an operator's command.
  const runs = rest[0] === 'internal' || (rest[0] === 'node' && rest[1]?.startsWith('--') === true);
  return runs && /\/(cli\/main\.[jt]s|phxsql(\.js)?)$/.test(script);
}

/**
 * Every process of `dir` except this one and its ancestors (bin/phxsql.js under an older Node). `known` comes from a
 * pid file, which is the only way to tell whose an exiting process is.
 */
export function processesOf(dir: string, known: readonly ProcessId[] = []): readonly ProcessId[] {
  const line = lineage();
  return allPids()
    .filter((pid) => !line.has(pid))
    .filter(
      (pid) =>
        belongsTo(pid, dir) || (statOf(pid)?.exiting === true && known.some((id) => id.pid === pid && isAlive(id))),
    )
    .map(identify)
    .filter((id) => id !== null);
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
  known: readonly ProcessId[] = [],
): Promise<readonly ProcessId[]> {
  const deadline = clock.now() + timeoutMs;
  for (;;) {
    // Look again each time, because a supervisor may start a child just before it dies.
    const found = processesOf(dir, known);
    if (found.length === 0) break;
    for (const id of found) signalProcess(id, 'SIGKILL');
    const left = await waitGone(found, Math.max(0, deadline - clock.now()), clock);
    if (left.length > 0 && clock.now() >= deadline) return left;
  }
  // The owner of the other exiting processes cannot be told any more. They are gone in a moment.
  const exiting = allPids()
    .filter((pid) => statOf(pid)?.exiting === true)
    .map(identify);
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

function isInside(path: string, dir: string): boolean {
  return path === dir || path.startsWith(`${dir}/`);
}

function readProc(pid: number, file: 'stat' | 'status' | 'cmdline' | 'environ'): string | null {
  try {
    return readFileSync(`/proc/${pid}/${file}`, 'utf8');
  } catch {
    return null; // The process is gone or belongs to another user.
  }
}
