import { mkdtempDisposableSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { refuseOverwriting, refuseUsedData } from '../../../../cli/container/kept-data.ts';
import { writeTree } from '../../../support/fixtures/sample-backup.ts';

const EMPTY = Buffer.alloc(0);

test("files are not moved over another server's", () => {
  using volume = mkdtempDisposableSync(join(tmpdir(), 'phx-volume-'));
  writeTree(volume.path, { ibdata1: EMPTY });
  expect(() => refuseOverwriting(['mysql.ibd'], 'the node', volume.path)).not.toThrow();
  expect(() => refuseOverwriting(['mysql.ibd', 'ibdata1'], 'the node', volume.path)).toThrow('hold ibdata1');
});

test.each(['binlog.index', 'relay.index'])('data with a %s is not what a failed set-up has left', (name) => {
  using volume = mkdtempDisposableSync(join(tmpdir(), 'phx-volume-'));
  writeTree(volume.path, { 'mysql/ibdata1': EMPTY });
  expect(() => refuseUsedData(volume.path)).not.toThrow();
  writeTree(volume.path, { [`mysql/${name}`]: EMPTY });
  expect(() => refuseUsedData(volume.path)).toThrow('a node has run');
});
