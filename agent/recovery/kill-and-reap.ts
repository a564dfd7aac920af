// Kills the node's mysqld and waits until it is gone.

import { delay } from '../../base/async.ts';
import { PhxError } from '../../base/errors.ts';
import type { Clock, Logger } from '../../base/ports.ts';
import { ruleHolds } from '../../base/rules.ts';
import type { MysqldProcesses } from '../../mysqld/mysqld-server.ts';

/** A process that has been sent SIGKILL ends in milliseconds, unless it hangs on a disk. */
const KILL_MS_MAX = 10_000;
const POLL_MS = 10;
/** After this long the status says what the agent is waiting for. */
const SAY_MS = 500;
/** A large mysqld on a busy host needs a second or two to give its memory back, which is nothing to worry about. */
const WORRY_MS = 5_000;

export type KillOptions = Readonly<{
  processes: MysqldProcesses;
  clock: Clock;
  log: Logger;
  /** Why it takes long, for status. */
  say?: (reason: string) => void;
}>;

/**
 * SIGKILLs every mysqld of this datadir and returns only when all of them are reaped and nobody holds its lock. Throws
 * TIMEOUT otherwise: a process in an uninterruptible wait may still write, so nothing may be truncated or released.
 */
export async function killAndReap(options: KillOptions): Promise<void> {
  const { processes, clock, log, say } = options;
  const began = clock.now();
  const end = began + KILL_MS_MAX;
  const killed = new Set<number>();
  const killOnce = (pid: number, orphan: boolean): void => {
    if (killed.has(pid)) return;
    killed.add(pid);
    log.warn('killing mysqld', { mysqld: pid, orphan });
    if (orphan) processes.kill(pid);
    else processes.signal(pid, 'SIGKILL');
  };
  for (;;) {
    const child = processes.current()?.pid ?? null;
    // A failover waits for this process to end, so it is killed before the slow search for others.
    if (child !== null) killOnce(child, false);
    const alive = new Set(await processes.find());
    if (child !== null) alive.add(child);
    for (const pid of alive) killOnce(pid, pid !== child);
    const holders = alive.size === 0 ? await processes.lockHolders() : [];
    if (alive.size === 0 && (holders.length === 0 || !ruleHolds('truncation-waits-for-the-lock'))) return;
    const who = [...alive, ...holders].join(', ');
    // A mysqld that the previous agent killed looks the same.
    const others = holders.filter((pid) => !killed.has(pid)).join(', ');
    const why =
      others === ''
        ? `mysqld ${who} was killed and has not ended yet: its host is overloaded, or it hangs on its disk`
        : `process ${others} holds its data directory: stop it if somebody else started it; if it was already killed, it is waiting for its disk`;
    const isOrdinary = others === '' && clock.now() < began + WORRY_MS;
    if (clock.now() > began + SAY_MS) say?.(isOrdinary ? 'waiting for mysqld to end' : why);
    if (clock.now() > end) {
      throw new PhxError(
        'TIMEOUT',
        `kill mysqld: pid ${who} still runs or holds its data directory after ${KILL_MS_MAX} ms`,
        { hint: others === '' ? 'a process that cannot be killed usually waits for a disk' : why },
      );
    }
    await delay(clock, POLL_MS);
  }
}
