// Starts processes under Linux's SCHED_BATCH policy.

import { spawnSync } from 'node:child_process';
import type { Logger } from '../../../base/ports.ts';
import { type Command, findProgram } from '../launcher.ts';

/** Returns the command that runs `command` under a scheduling policy. The pid stays the command's own. */
export type Scheduling = (command: Command) => Command;

export const INHERITED_SCHEDULING: Scheduling = (command) => command;

const TRIAL_MS_MAX = 5_000;

/**
 * Normally a thread that wakes up may interrupt the running one. On busy processors the proxy and mysqld then interrupt
 * each other for nearly every packet. Under SCHED_BATCH a thread gets the same share of the processors but waits for
 * its turn, so the proxy relays many packets each time it runs.
 *
 * The policy needs no privilege, but a sandbox may forbid it. chrt would then not run its command, so it is tried first.
 */
export function batchScheduling(log: Pick<Logger, 'warn'>, chrt: string | null = findProgram('chrt')): Scheduling {
  const unavailable = (reason: string): Scheduling => {
    log.warn('[proxy] batch_scheduling has no effect on this host', { reason });
    return INHERITED_SCHEDULING;
  };
  if (chrt === null) return unavailable('chrt (util-linux) is not installed');
  const policy = ['--batch', '0'];
  const trial = spawnSync(chrt, [...policy, chrt, '--version'], { encoding: 'utf8', timeout: TRIAL_MS_MAX });
  if (trial.status !== 0) {
    return unavailable(
      trial.error?.message ?? (trial.stderr.trim() || `chrt ended with ${trial.signal ?? trial.status}`),
    );
  }
  return (command) => ({ ...command, file: chrt, args: [...policy, command.file, ...command.args] });
}
