import { existsSync, readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import type { Line } from './next-seed.ts';

export const FOLDER = fileURLToPath(new URL('./recorded/', import.meta.url));

/** Returns all recorded runs of a piece, oldest first. */
export function recorded(piece: string): Line[] {
  const file = `${FOLDER}${piece}.jsonl`;
  if (!existsSync(file)) return [];
  const lines = readFileSync(file, 'utf8').split('\n');
  return lines.filter((line) => line !== '').map((line) => JSON.parse(line) as Line);
}
