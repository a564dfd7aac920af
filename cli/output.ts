import { styleText } from 'node:util';
import type { NodeState } from '../node/status/status.ts';

/** To stdout, whole: a process that exits with bytes on their way into a pipe loses them. */
export function print(text: string): Promise<void> {
  return new Promise((resolve) => process.stdout.write(`${text}\n`, () => resolve()));
}

export const printJson = (value: unknown): Promise<void> => print(JSON.stringify(value, null, 2));

/** For people, on stderr: what a script reads from stdout stays clean. */
export const say = (line: string): void => void process.stderr.write(`${line}\n`);

/** What a command has done: for scripts on stdout, or for people. */
export async function report(json: true | undefined, value: unknown, text: string): Promise<void> {
  if (json) await printJson(value);
  else say(text);
}

export type Paint = (colour: Colour, text: string) => string;
export type Colour = 'green' | 'yellow' | 'red' | 'gray' | 'bold';

/** Colours on a terminal that wants them (no NO_COLOR), and nowhere else. */
export const paintFor =
  (stream: NodeJS.WriteStream): Paint =>
  (colour, text) =>
    styleText(colour, text, { stream, validateStream: true });

export const plain: Paint = (_, text) => text;

/** Null: as it is, for those that do what they are there for. */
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
