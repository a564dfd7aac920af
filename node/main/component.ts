import { isAliveMessage } from '../../base/ipc.ts';
import type { Clock, Logger } from '../../base/ports.ts';
import { heedConfig, isConfigMessage } from '../config/live-config.ts';
import { heedLevel, isLevelMessage } from '../log-level.ts';
import { isMeasureQuestion, type MeasureAnswer, type Sample } from '../metrics/measures.ts';
import { ProcessMeasures } from '../metrics/of-process.ts';
import { ASK_EVERY_MS, asked, HEARD, isFrozen, NOT_ASKED, SUPERVISOR_PATIENCE } from '../process/liveness.ts';

/**
 * Stops in order when told, and after `timeoutMs` in any case: of a signal that somebody else sent the supervisor knows nothing, and a process
 * that hangs half closed still answers it that it lives.
 */
export function onStop(timeoutMs: number, log: Pick<Logger, 'warn'>, close: () => Promise<void>): void {
  let closing = false;
  const stop = (): void => {
    if (closing) return;
    closing = true;
    setTimeout(() => {
      log.warn('does not stop: ends at once', { afterMs: timeoutMs });
      process.exit(1);
    }, timeoutMs);
    void close().then(() => process.exit(0));
  };
  for (const signal of ['SIGTERM', 'SIGINT'] as const) process.on(signal, stop);
  // Of a terminal that is closed, or meant for the supervisor: that one says what is to be done.
  process.on('SIGHUP', () => {});
}

/** The supervisor is gone and the kernel did not tell (no setpriv): a component without one must not live on. */
export function dieWithSupervisor(): void {
  process.on('disconnect', () => process.exit(1));
}

/** Messages that may wait for the component to listen. */
const EARLY_MESSAGES_MAX = 256;

/** How often the supervisor has asked whether this process lives. */
export type Questions = () => number;

/**
 * Answers the supervisor's questions from the first moment on: whether this process lives, and what it has counted. Node keeps
 * messages until somebody listens; now that we do, what is not ours waits here for the component's own listener.
 */
export function answerSupervisor(name: string, samples: () => readonly Sample[] = () => []): Questions {
  const early: unknown[] = [];
  const own = new ProcessMeasures(name);
  let questions = 0;
  process.on('message', (message: unknown) => {
    if (isAliveMessage(message)) {
      questions += 1;
      say(message);
    } else if (isLevelMessage(message)) {
      heedLevel(message);
    } else if (isConfigMessage(message)) {
      heedConfig(message.config);
    } else if (isMeasureQuestion(message)) {
      const counted = [...own.samples(), ...samples()];
      say({ kind: 'measures', process: name, round: message.round, samples: counted } satisfies MeasureAnswer);
    } else if (process.listenerCount('message') === 1 && early.length < EARLY_MESSAGES_MAX) early.push(message);
  });
  process.on('newListener', (event) => {
    if (event !== 'message') return;
    process.nextTick(() => {
      for (const message of early.splice(0)) process.emit('message', message, undefined);
    });
  });
  return () => questions;
}

/** A supervisor that is gone ends us by 'disconnect'. */
const say = (message: object): void => void process.send?.(message, undefined, undefined, () => {});

/**
 * A supervisor that is frozen reaps nothing, starts nothing, and leaves the proxies without news: killed, it takes the whole node
 * along, and whoever runs the node (the manager of a one-machine cluster, a service manager) starts it again. Only binlogsvr looks,
 * which every node has. One that never asked is another program than ours.
 */
export function watchSupervisor(questions: Questions, clock: Clock, log: Logger, askEveryMs = ASK_EVERY_MS): void {
  const { ppid } = process;
  let silence = NOT_ASKED;
  let before = 0;
  const look = (): void => {
    const now = questions();
    silence = now === before ? asked(silence) : HEARD;
    before = now;
    if (silence.answered && isFrozen(silence, SUPERVISOR_PATIENCE)) {
      log.error('the supervisor is frozen: killed, and this node with it', { supervisor: ppid });
      process.kill(ppid, 'SIGKILL');
      return;
    }
    clock.after(askEveryMs, look);
  };
  look();
}
