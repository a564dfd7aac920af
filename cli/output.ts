import { styleText } from 'node:util';
import { plainWords } from '../node/status/plain-words.ts';
import type { NodeState } from '../node/status/status.ts';

/** How the command line prints: results go to stdout, progress and errors to stderr. */

let verbose = false;

/** With --verbose or --json, messages keep their internal terms and raw errors. */
export function setVerbose(on: boolean): void {
  verbose = on;
}

export const isVerbose = (): boolean => verbose;

/** Returns a message as it is to be shown. Never pass data through this, such as settings or passwords. */
export const worded = (message: string): string => (verbose ? message : plainWords(message));

/** Resolves when the text is written: a process that exits earlier loses what is on its way into a pipe. */
export function print(text: string): Promise<void> {
  return new Promise((resolve) => process.stdout.write(`${text}\n`, () => resolve()));
}

export const printJson = (value: unknown): Promise<void> => print(JSON.stringify(value, null, 2));

/** Writes a message to stderr, so that the stdout which a script reads stays clean. */
export const say = (line: string): void => void process.stderr.write(`${worded(line)}\n`);

/** Writes a long message to stderr. Like print(), it resolves when the text is written. */
export function sayInFull(text: string): Promise<void> {
  return new Promise((resolve) => process.stderr.write(`${text}\n`, () => resolve()));
}

/** Reports what a command has done, as JSON on stdout or as a message on stderr. */
export async function report(json: true | undefined, value: unknown, text: string): Promise<void> {
  if (json) await printJson(value);
  else say(text);
}

export type Paint = (colour: Colour, text: string) => string;
export type Colour = 'green' | 'yellow' | 'red' | 'gray' | 'bold';

/** Uses colours only on a terminal, and only without NO_COLOR. */
export const paintFor =
  (stream: NodeJS.WriteStream): Paint =>
  (colour, text) =>
    styleText(colour, text, { stream, validateStream: true });

export const plain: Paint = (_, text) => text;

/** Returns null for the states that need no colour. */
export function colourOf(state: NodeState['state']): Colour | null {
  switch (state) {
    case 'master':
      return 'green';
    case 'slave':
    case 'witness':
      return null;
    case 'recovering':
      return 'yellow';
    case 'failed':
    case 'down':
      return 'red';
    case 'removed':
      return 'gray';
  }
}
