/**
 * Says which parts of which files each piece of a backup holds. Pieces are independent of each other, so several are
 * compressed and transferred at once, and a failed request repeats little.
 */
import type { Contents } from './manifest.ts';

export type Span = Readonly<{ path: string; offset: number; bytes: number }>;

/** Node's thread pool, in which zstd runs, has four threads. */
export const PIECES_AT_ONCE = 4;

/** Returns the spans of each piece. Empty files are in no piece. */
export function spansOfPieces(files: Contents['files'], pieceBytes: number): readonly (readonly Span[])[] {
  const pieces: Span[][] = [];
  let room = 0;
  for (const file of files) {
    for (let offset = 0; offset < file.bytes;) {
      if (room === 0) {
        pieces.push([]);
        room = pieceBytes;
      }
      const bytes = Math.min(room, file.bytes - offset);
      pieces.at(-1)?.push({ path: file.path, offset, bytes });
      offset += bytes;
      room -= bytes;
    }
  }
  return pieces;
}
