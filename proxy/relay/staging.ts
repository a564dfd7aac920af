/** Provides reusable memory for short chunks, so that relaying them allocates nothing. */
import { copyOf } from './direct-io.ts';

/** Queries and short answers are no longer than this. */
const STAGED_BYTES_MAX = 2048;

let area = Buffer.allocUnsafeSlow(STAGED_BYTES_MAX);
/**
 * Views of the beginning of `area`, by length. Making a Buffer costs half as much as the system call that writes it.
 */
let views = new Map<number, Buffer>();

/**
 * Returns a copy of the first `length` bytes of `source`. A short copy allocates nothing, and the next call overwrites
 * it unless `keepStaged` was called for it.
 */
export function staged(source: Buffer, length: number): Buffer {
  if (length > STAGED_BYTES_MAX) return copyOf(source, 0, length);
  let view = views.get(length);
  if (view === undefined) {
    view = area.subarray(0, length);
    views.set(length, view);
  }
  source.copy(view, 0, 0, length);
  return view;
}

/**
 * Makes sure that `bytes` stay as they are. If they are staged, they keep their memory and later copies get another.
 */
export function keepStaged(bytes: Buffer): void {
  if (views.get(bytes.length) !== bytes) return;
  area = Buffer.allocUnsafeSlow(STAGED_BYTES_MAX);
  views = new Map();
}
