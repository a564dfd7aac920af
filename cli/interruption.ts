// Gives Ctrl-C one meaning for all commands that change something. docs/OPERATIONS.md states the rule.

import { constants } from 'node:os';
import { onStopSignals } from '../node/process/signals.ts';
import { say } from './output.ts';

/** It is no PhxError, so that the handling of a failed step, such as a rollback, does not take it for one. */
export class Interrupted extends Error {}

type Row = readonly [commands: string, leaves: string];

/** What an interrupted command leaves behind, and how to go on. Each text must be true at every step. */
const ROWS: readonly Row[] = [
  ['switchover', '`phxsql status` shows which node is the master.'],
  [
    'node restart, config apply',
    'A node that is restarting goes on. If it is still down after a minute, `phxsql status` names the command that starts it.',
  ],
  [
    'node stop, node start, cluster stop, cluster start',
    'A stop or a start that has begun goes on. `phxsql status` shows how far it is.',
  ],
  ['repair', 'A clone that has begun goes on, as `phxsql status` shows. Repeat the command to continue.'],
  [
    'member add, member remove, member replace, member set, learner add, learner remove, maintenance on, maintenance off',
    'The step that has begun goes on, as `phxsql members` shows. Repeat the command to continue.',
  ],
  [
    'force-quorum',
    'If `phxsql status` shows no master, repeat the command. Otherwise remove each lost voter with `phxsql member remove`.',
  ],
  [
    'promote',
    'A promotion that the cluster has stored goes on, as `phxsql status` shows. Repeat the command to continue.',
  ],
  [
    'demote, swap',
    '`phxsql status` shows whether this cluster still takes writes. If it does not, repeat the command to continue.',
  ],
  [
    'keep-history, not-a-copy, secret rotate, ca rotate, account wildcards enable, scheduler resume, way-back resume, way-back end, backup archive, backup prune, verify, cluster destroy',
    'The finished steps are kept. Repeat the command to continue.',
  ],
  [
    'pause, resume, config set, config unset, log level, upgrade finalize, skip-transaction, follow, disk free, ca issue, shards config, ' +
      'account admin set, account admin restore, account replica set, account cdc add, account cdc remove, account cdc hold, account cdc release',
    'The change may have been made. It is safe to repeat the command.',
  ],
  ['disk drop, disk truncate', 'The change may have been made. Look at `phxsql disk show` before you repeat it.'],
  ['import', 'The dump may be partly imported. Add --replace when you import it again.'],
  ['init, restore, backup create', 'Repeat the command to finish the work.'],
  ['backup verify, upgrade check, chaos', 'The check has not finished.'],
];

export const LEFT_BEHIND: ReadonlyMap<string, string> = new Map(
  ROWS.flatMap(([commands, leaves]) => commands.split(', ').map((name) => [name, leaves] as const)),
);

/** These were released with exit status 130. The others end by the signal, which also stops a shell's loop. */
const EXITS_WITH_130 = /^(node restart|config apply|backup create|backup verify|restore|init)$/;

const abort = new AbortController();
/** How long the running command may take to call its work off. It is 0 while it has nothing to call off. */
let limitMs = 0;
let firstWords = 'Stopping.';
let end = (_isFinished: boolean): void => {};

/**
 * From now on, Ctrl-C, SIGTERM and a closed terminal interrupt the command `name`, if it is one that changes something.
 * `where` holds the flags that name its cluster. A process that goes on after the command must dispose of the result.
 */
export function handleInterruption(name: string, isDryRun: boolean, where = ''): Disposable | null {
  const leaves = isDryRun
    ? 'Nothing was changed.'
    : LEFT_BEHIND.get(name)?.replace(/`phxsql [^`]+/g, (command) => command + where);
  if (leaves === undefined) return null;
  const interrupt = (signal: string): void => {
    end = (isFinished) => {
      if (!isFinished) say(`Interrupted. ${leaves}`);
      if (EXITS_WITH_130.test(name)) process.exit(130);
      process.once('exit', () => process.removeAllListeners(signal).kill(process.pid, signal));
      process.exit(128 + constants.signals[signal as NodeJS.Signals]);
    };
    // The terminal, or the reader of a pipe, may have gone with the same signal.
    for (const stream of [process.stdout, process.stderr]) stream.on('error', () => {});
    if (process.stderr.isTTY) process.stderr.write('\r\x1b[K');
    if (limitMs === 0) end(false);
    say(`${firstWords} Press Ctrl-C again to end at once.`);
    if (limitMs !== Infinity) setTimeout(end, limitMs, false);
    abort.abort(new Interrupted());
  };
  // Under nohup, which takes stdin and stderr off the terminal, the work goes on when that is closed.
  return onStopSignals(interrupt, () => end(false), process.stderr.isTTY ? undefined : () => {});
}

/**
 * Runs work that has something to call off or to dispose of. After an interruption it gets `ms` to do so, and if it then
 * throws, the process ends. Before such work, an interruption ends the process at once. After it the command may still
 * report its result, so it must be the command's last work.
 */
export async function interruptibly<T>(ms: number, work: (signal: AbortSignal) => Promise<T>): Promise<T> {
  limitMs = ms;
  try {
    return await work(abort.signal);
  } catch (error) {
    limitMs = 0;
    end(false);
    throw error;
  }
}

/** While `isOn`, an interruption waits. It ends the process when this is called without. */
export function postponeInterruption(isOn: boolean): void {
  limitMs = isOn ? Infinity : 0;
  if (!isOn) end(false);
}

/** From here on the work cannot be called off safely, so only a second Ctrl-C ends the command before it has finished. */
export function goOnToTheEnd(): void {
  abort.signal.throwIfAborted();
  limitMs = Infinity;
  firstWords = 'It is too late to call the command off, so it goes on to its end.';
}

/** A command that has finished in spite of an interruption still tells its caller of it. */
export const endIfInterrupted = (): void => end(true);
