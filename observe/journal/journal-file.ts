import { appendFileSync, mkdirSync, renameSync, statSync } from 'node:fs';
import { readdir, readFile, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { tasksOf } from '../../base/background.ts';
import { reasonOf } from '../../base/errors.ts';
import type { EventKind } from '../../base/journal.ts';
import type { Clock } from '../../base/ports.ts';
import { systemClock } from '../../base/system/system-clock.ts';
import { decodeEntry, encodeEntry, type JournalEntry, placeOf } from './entry.ts';

/**
 * A node's journal holds the events that `phxsql events` shows. Each process appends to its own file, such as
 * DATA_DIR/journal/agent.jsonl, which becomes agent.1.jsonl at this size. The journal is on each node's disk and not in
 * the replicated log, because the most important events happen while there is no majority. Every node records the log's
 * decisions as it applies them.
 */
export const JOURNAL_BYTES_MAX = 512 * 1024;

const folderOf = (dataDir: string): string => join(dataDir, 'journal');

export class JournalFile {
  readonly #path: string;
  readonly #older: string;
  readonly #node: number;
  readonly #process: string;
  readonly #clock: Pick<Clock, 'wall'>;
  readonly #counts = new Map<EventKind, number>();
  #bytes: number;
  #seq = 0;

  constructor(dataDir: string, process: string, node: number, clock: Pick<Clock, 'wall'>) {
    const folder = folderOf(dataDir);
    mkdirSync(folder, { recursive: true, mode: 0o700 });
    this.#path = join(folder, `${process}.jsonl`);
    this.#older = join(folder, `${process}.1.jsonl`);
    this.#process = process;
    this.#node = node;
    this.#clock = clock;
    this.#bytes = statSync(this.#path, { throwIfNoEntry: false })?.size ?? 0;
  }

  /** The number of entries of each kind since the process started. */
  get counts(): ReadonlyMap<EventKind, number> {
    return this.#counts;
  }

  /** `at` is when it happened, if that was before now. */
  record(kind: EventKind, what: string, facts: Readonly<Record<string, unknown>>, at = this.#clock.wall()): void {
    this.#counts.set(kind, (this.#counts.get(kind) ?? 0) + 1);
    this.#seq += 1;
    const { pid } = process;
    const line = encodeEntry({
      at: Math.round(at),
      node: this.#node,
      process: this.#process,
      pid,
      seq: this.#seq,
      kind,
      what,
      facts,
    });
    try {
      if (this.#bytes > JOURNAL_BYTES_MAX) {
        renameSync(this.#path, this.#older);
        this.#bytes = 0;
      }
      appendFileSync(this.#path, line, { mode: 0o600 });
      this.#bytes += Buffer.byteLength(line);
      tasksOf(systemClock).ran('journal', 0);
    } catch (error) {
      // A full or failing disk loses the entry, but must not end the process.
      tasksOf(systemClock).ran('journal', 0, reasonOf(error));
    }
  }
}

/**
 * Returns the newest `max` entries since a time (wall ms), oldest first. An open status page asks binlogsvr for them
 * every few seconds, so lines that are not wanted are not decoded.
 */
export async function readJournal(dataDir: string, since: number, max: number): Promise<readonly JournalEntry[]> {
  const folder = folderOf(dataDir);
  const names = await readdir(folder).catch(() => []); // no event has been recorded yet
  const lines: Line[] = [];
  for (const name of names) {
    if (name.endsWith('.jsonl')) lines.push(...(await newestLines(join(folder, name), since, max)));
  }
  const entries: JournalEntry[] = [];
  for (const { text } of lines.sort((a, b) => b.at - a.at || b.seq - a.seq)) {
    if (entries.length >= max) break;
    const entry = decodeEntry(text);
    if (entry !== null) entries.push(entry);
  }
  return entries.reverse();
}

type Line = Readonly<{ at: number; seq: number; text: string }>;

/** A file's modification time comes from a coarser clock than the times of its entries. */
const FILE_TIME_MS_OFF = 1_000;

async function newestLines(path: string, since: number, max: number): Promise<readonly Line[]> {
  const found: Line[] = [];
  try {
    if ((await stat(path)).mtimeMs + FILE_TIME_MS_OFF < since) return [];
    const texts = (await readFile(path, 'utf8')).split('\n');
    for (let text = texts.pop(); text !== undefined && found.length < max; text = texts.pop()) {
      const place = placeOf(text);
      if (place !== null && place.at >= since) found.push({ ...place, text });
    }
  } catch {
    // The file was rotated in the meantime.
  }
  return found;
}
