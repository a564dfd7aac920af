/** Shows the progress of a backup or a restore, and lets Ctrl-C end it in an orderly way. */

import type { Progress, Watched } from '../../../backup/progress.ts';
import { systemClock } from '../../../base/system/system-clock.ts';
import { durationText, sentence, sizeText } from '../../../base/text/wording.ts';
import { interruptibly } from '../../interruption.ts';
import { say } from '../../output.ts';

/** A terminal redraws one line. Anywhere else each report is a line of its own. */
const REDRAW_MS = 250;
const LINE_MS = 5000;

/** `elapsedMs` counts from the beginning of the stage. */
export function progressText({ stage, doneBytes, totalBytes }: Progress, elapsedMs: number): string {
  const percent = totalBytes === 0 ? 100 : Math.floor((100 * doneBytes) / totalBytes);
  const amount = `${stage}: ${sizeText(doneBytes)} of ${sizeText(totalBytes)} (${percent} %)`;
  if (doneBytes === 0 || doneBytes >= totalBytes || elapsedMs <= 0) return sentence(amount);
  const rate = sizeText(Math.round((1000 * doneBytes) / elapsedMs));
  return sentence(`${amount}, ${rate}/s, ${durationText((elapsedMs * (totalBytes - doneBytes)) / doneBytes)} left`);
}

type Display = Readonly<{ say: (line: string) => void; onProgress: (progress: Progress) => void }>;

export async function showingProgress<T>(work: (display: Display) => Promise<T>): Promise<T> {
  const { stderr } = process;
  let shown = { stage: '', beganAt: 0, at: 0 };
  let isDrawn = false;
  const erase = (): void => {
    if (isDrawn) stderr.write('\r\x1b[K');
    isDrawn = false;
  };
  const sayLine = (line: string): void => {
    erase();
    say(line);
  };
  const onProgress = (progress: Progress): void => {
    const now = systemClock.now();
    if (progress.stage !== shown.stage) shown = { stage: progress.stage, beganAt: now, at: Number.NEGATIVE_INFINITY };
    if (now - shown.at < (stderr.isTTY ? REDRAW_MS : LINE_MS)) return;
    shown.at = now;
    const text = progressText(progress, now - shown.beganAt);
    erase();
    stderr.write(stderr.isTTY ? text.slice(0, (stderr.columns || 80) - 1) : `${text}\n`);
    isDrawn = stderr.isTTY;
  };
  return await work({ say: sayLine, onProgress }).finally(erase);
}

/** After Ctrl-C it waits until `work` has cleaned up, says `undone`, and exits. */
export function watching<T>(undone: string, work: (watched: Watched) => Promise<T>): Promise<T> {
  return interruptibly(Infinity, (signal) =>
    showingProgress((display) =>
      work({ ...display, signal }).catch((error: unknown) => {
        if (signal.aborted) display.say(undone);
        throw error;
      }),
    ),
  );
}
