import { EVENT_KINDS, type EventKind } from '../../base/journal.ts';

// This file encodes and decodes the entries of a node's journal.

/** One line of a node's journal. */
export type JournalEntry = Readonly<{
  /** Wall ms by that node's clock. */
  at: number;
  /** The node and the process that recorded it. */
  node: number;
  process: string;
  pid: number;
  /** Counts the entries of that process. */
  seq: number;
  kind: EventKind;
  what: string;
  facts: Readonly<Record<string, unknown>>;
}>;

/** Longer facts are truncated, to keep entries short. */
const TEXT_MAX = 500;

export function encodeEntry(entry: JournalEntry): string {
  const { at, node, process, pid, seq, kind, what } = entry;
  const facts = Object.fromEntries(
    Object.entries(entry.facts).map(([key, value]) => [
      key,
      typeof value === 'string' && value.length > TEXT_MAX ? `${value.slice(0, TEXT_MAX)}…` : value,
    ]),
  );
  return `${JSON.stringify({ at, node, process, pid, seq, kind, what, facts })}\n`;
}

const BEGINNING = /^\{"at":(\d+(?:\.\d+)?),"node":\d+,"process":"[^"]*","pid":\d+,"seq":(\d+),/;

/** Returns a line's time and number without decoding it, or null if it is not a journal entry. */
export function placeOf(line: string): Readonly<{ at: number; seq: number }> | null {
  const match = BEGINNING.exec(line);
  return match === null ? null : { at: Number(match[1]), seq: Number(match[2]) };
}

/** Returns null for a line that was torn by a full disk, or whose kind comes from a later version. */
export function decodeEntry(line: string): JournalEntry | null {
  let value: Partial<JournalEntry> | null;
  try {
    value = JSON.parse(line) as Partial<JournalEntry> | null;
  } catch {
    return null;
  }
  if (typeof value !== 'object' || value === null) return null;
  const { at, node, process, pid, seq, kind, what, facts } = value;
  const numbers = [at, node, pid, seq].every((each) => typeof each === 'number' && Number.isFinite(each));
  const texts = typeof process === 'string' && typeof what === 'string';
  const known = (EVENT_KINDS as readonly unknown[]).includes(kind);
  if (!numbers || !texts || !known || typeof facts !== 'object' || facts === null) return null;
  return value as JournalEntry;
}

/** Identifies an entry, so that one which was read twice is shown once. */
export const keyOf = ({ node, process, pid, seq, at }: JournalEntry): string =>
  `${node}/${process}/${pid}/${seq}/${at}`;
