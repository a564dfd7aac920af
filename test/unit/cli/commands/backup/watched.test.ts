import { expect, it } from 'vitest';
import { progressText } from '../../../../../cli/commands/backup/watched.ts';

const GIB = 1024 ** 3;

it.each([
  [0, 0, 'Storing: 0 B of 4.0 GiB (0 %).'],
  [GIB, 32_000, 'Storing: 1.0 GiB of 4.0 GiB (25 %), 32.0 MiB/s, 1 min 36 s left.'],
  [4 * GIB, 128_000, 'Storing: 4.0 GiB of 4.0 GiB (100 %).'],
])('shows %i bytes after %i ms', (doneBytes, elapsedMs, text) => {
  expect(progressText({ stage: 'storing', doneBytes, totalBytes: 4 * GIB }, elapsedMs)).toBe(text);
});
