import { createReadStream } from 'node:fs';
import { createInterface } from 'node:readline';
import { createGunzip } from 'node:zlib';
import type { HistoryEvent, Operation } from './event.ts';
import { Pairing } from './pairing.ts';
import { bad, parseLine } from './parse.ts';

// This file reads a history as a stream, and passes its events and operations to a listener.

/** Receives a history in one pass, in the order in which it was written. */
export type HistoryListener = Readonly<{
  event?: (event: HistoryEvent) => void;
  operation?: (operation: Operation) => void;
}>;

/**
 * Streams a history file to `listener`. A file whose name ends in .gz is decompressed.
 * @throws PhxError CONFIG_INVALID, or Node's own ENOENT error if the file does not exist
 */
export async function readHistory(file: string, listener: HistoryListener): Promise<void> {
  const bytes = createReadStream(file);
  const plain = file.endsWith('.gz') ? bytes.pipe(createGunzip()) : bytes;
  bytes.on('error', (error) => plain.destroy(error));
  await listenTo(createInterface({ input: plain, crlfDelay: Number.POSITIVE_INFINITY }), listener);
}

/** Parses the lines of a history and passes them to the listener. @throws PhxError CONFIG_INVALID */
export async function listenTo(
  lines: AsyncIterable<string> | Iterable<string>,
  { event: onEvent, operation: onOperation }: HistoryListener,
): Promise<void> {
  const pairing = new Pairing();
  let number = 0;
  let torn: Error | null = null;
  for await (const line of lines) {
    number += 1;
    if (torn !== null) throw torn;
    if (line === '') continue;
    let event: HistoryEvent | null;
    try {
      event = parseLine(line, number);
    } catch (error) {
      // A writer that was killed leaves an incomplete last line. So this is an error only if another line follows.
      if (isJson(line)) throw error;
      torn = error as Error;
      continue;
    }
    if (event === null) continue;
    if (number === 1 && event.type !== 'history') throw bad(1, 'the header is missing, so this is not a history file');
    onEvent?.(event);
    if (!('process' in event)) continue;
    const operation = pairing.add(event, number);
    if (operation !== null) onOperation?.(operation);
  }
  if (number === 0 || (number === 1 && torn !== null)) throw torn ?? bad(1, 'the file is empty');
  for (const operation of pairing.rest()) onOperation?.(operation);
}

function isJson(text: string): boolean {
  try {
    JSON.parse(text);
    return true;
  } catch {
    return false;
  }
}
