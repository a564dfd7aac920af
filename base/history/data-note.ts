// The note in a data directory that says from which history its transactions come.

import * as z from 'zod';
import type { Extent, Lineage } from './lineage.ts';

/** It has only the last mark before its `index`, which is the instance of a recent transaction. */
export type DataNote = Lineage & Extent;

const count = z.number().int().nonnegative();
const NoteJson = z.object({
  format: z.literal(1),
  id: z.string().min(1),
  since: count,
  marks: z.array(z.object({ instance: count, digest: count })),
  index: count,
  transactions: count,
  lastCommitAt: count,
});

/** A note that cannot be read matches no history, so the data is left alone until an operator decides. */
const UNREADABLE: DataNote = { id: 'unreadable', since: 1, marks: [], index: 1, transactions: 0, lastCommitAt: 0 };

export function noteToText({ id, since, marks, index, transactions, lastCommitAt }: DataNote): string {
  return JSON.stringify({ format: 1, id, since, marks, index, transactions, lastCommitAt });
}

/** Returns true if the two texts differ at most in how far they reach beyond their mark. */
export function haveSameMark(a = '', b = ''): boolean {
  return a.split(',"index":')[0] === b.split(',"index":')[0];
}

/** Returns null for '', which stands for data without a note. */
export function noteFromText(text: string): DataNote | null {
  if (text === '') return null;
  try {
    const { format: _, ...note } = NoteJson.parse(JSON.parse(text));
    return note;
  } catch {
    return UNREADABLE;
  }
}
