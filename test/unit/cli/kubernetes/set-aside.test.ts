import { mkdtempDisposableSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { setNodeAside } from '../../../../cli/kubernetes/set-aside.ts';
import { readTree, writeTree } from '../../../support/fixtures/sample-backup.ts';

test('a pod that returns for the second time keeps the data of both removals', () => {
  using volume = mkdtempDisposableSync(join(tmpdir(), 'phx-volume-'));
  for (const rows of ['first', 'second']) {
    writeTree(volume.path, { 'data/rows': Buffer.from(rows) });
    setNodeAside(join(volume.path, 'data'));
  }
  expect(readTree(volume.path)).toEqual({
    removed: null,
    'removed/rows': Buffer.from('first'),
    'removed-2': null,
    'removed-2/rows': Buffer.from('second'),
  });
});
