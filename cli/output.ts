import { styleText } from 'node:util';
import { oneLine } from '../base/text/one-line.ts';
import { plainWords } from '../observe/status/plain-words.ts';
import type { NodeState } from '../observe/status/status.ts';

/** How the command line prints: results go to stdout, progress and errors to stderr. */

let verbose = false;

/** With --verbose or --json, messages keep their internal terms and raw errors. */
export function setVerbose(on: boolean): void {
  verbose = on;
}

export const isVerbose = (): boolean => verbose;

/** Returns a message as it is to be shown. Never pass data through this, such as settings or passwords. */
export const worded = (message: string): string => (verbose ? message : plainWords(message));

/** Give a list of lines if they contain names from the database, so that no name can begin a line of its own. */
type Text = string | readonly string[];

const joined = (text: Text): string => (typeof text === 'string' ? text : text.map(oneLine).join('\n'));

/** Matches the control characters other than line breaks, tabs and the beginning of one of our colours. */
// biome-ignore lint/suspicious/noControlCharactersInRegex: a colour begins with one
const CONTROL = /(?![\n\t]|\x1b\[(?:1|22|3[1239]|90)m)\p{Cc}/gu;

/** No name may send a command to the terminal. JSON has the same escapes, so it keeps its values. */
const harmless = (text: string): string =>
  `${text.replace(CONTROL, (char) => `\\u${char.charCodeAt(0).toString(16).padStart(4, '0')}`)}\n`;

/** Resolves when the text is written: a process that exits earlier loses what is on its way into a pipe. */
export function print(text: Text): Promise<void> {
  return new Promise((resolve) => process.stdout.write(harmless(joined(text)), () => resolve()));
}

export const printJson = (value: unknown): Promise<void> => print(JSON.stringify(value, null, 2));

/** Writes a message to stderr, so that the stdout which a script reads stays clean. */
export const say = (text: Text): void => void process.stderr.write(harmless(worded(joined(text))));

/** Writes a long message to stderr. Like print(), it resolves when the text is written. */
export function sayInFull(text: string): Promise<void> {
  return new Promise((resolve) => process.stderr.write(harmless(text), () => resolve()));
}

/** Reports what a command has done, as JSON on stdout or as a message on stderr. */
export async function report(json: true | undefined, value: unknown, text: Text): Promise<void> {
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
