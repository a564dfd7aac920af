// Elections with a long tail in a cluster that is halfway through an upgrade. The older nodes run released code.

import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { switchOff } from '../../../base/rules.ts';
import { inHistory, unpackBuild } from '../../support/older-build.ts';
import { type Build, LongTail, THIS_BUILD } from './long-tail.ts';

/** The releases from before promises came in parts, and where each keeps its log store. */
const RELEASES = [
  { commit: '2f0aea64', file: 'binlogsvr/store/log-store.ts', name: 'SegmentLogStore' },
  { commit: '1edcc8c', file: 'binlogsvr/log-store.ts', name: 'LevelDbLogStore' },
];

describe.each(RELEASES.filter(({ commit }) => inHistory(commit)))('with nodes of $commit', ({ commit, file, name }) => {
  let folder: string;
  let older: Build;

  beforeAll(async () => {
    folder = mkdtempSync(join(tmpdir(), 'phxsql-older-'));
    unpackBuild(commit, folder);
    const { startBinlogsvr } = await import(join(folder, 'binlogsvr/binlogsvr.ts'));
    const start: Build['start'] = async (options) => {
      const started = await startBinlogsvr(options);
      return { replicatedLog: started.replicatedLog ?? started.replica, close: started.close };
    };
    older = { start, store: (await import(join(folder, file)))[name].prototype };
  });

  afterAll(() => rmSync(folder, { recursive: true, force: true }));

  test('Two new nodes get a master elected with 72 MiB, although an older one campaigns too.', async () => {
    const cluster = await LongTail.stage([older, THIS_BUILD, THIS_BUILD], 72);
    await cluster.start([1, 2, 3]);
    await cluster.expectWhole(await cluster.elect([1, 2, 3]));
  });

  test.each([
    ['An older node is elected by a new one', 2],
    ['A new node is elected by an older one', 3],
  ])('%s with 20 MiB, which fits into one message.', async (_, candidate) => {
    const cluster = await LongTail.stage([THIS_BUILD, older, THIS_BUILD], 20);
    await cluster.start([2, 3]);
    expect(await cluster.elect([candidate])).toBe(candidate);
    await cluster.expectWhole(candidate);
  });

  /** Node 3 runs the older build and was away during the load, so it knows only what node 2 promises. */
  async function olderNodeWithoutTheTail(): Promise<LongTail> {
    const cluster = await LongTail.stage([THIS_BUILD, THIS_BUILD, older], 72, [1, 2]);
    await cluster.start([2, 3]);
    const free = (node: number): boolean => cluster.log(node).quorum && cluster.log(node).takeoverInMs === 0;
    await expect.poll(() => free(2) && free(3)).toBe(true);
    return cluster;
  }

  test('An older node does not lead on a part of a promise, and is elected once a new node has decided the tail.', async () => {
    const cluster = await olderNodeWithoutTheTail();
    await expect(cluster.log(3).lead(3000)).rejects.toMatchObject({ code: 'TIMEOUT' });
    // The agent passes such a barrier before it starts mysqld.
    await cluster.log(2).barrier(90_000);
    expect(await cluster.elect([3])).toBe(3);
    await cluster.expectWhole(3);
  });

  test('Without part-is-no-promise-to-older-builds it leads with acknowledged transactions missing.', async () => {
    const cluster = await olderNodeWithoutTheTail();
    onTestFinished(switchOff('part-is-no-promise-to-older-builds'));
    await cluster.log(3).lead(30_000);
    expect(cluster.log(3).state.gtidSet.count()).toBeLessThan(72);
  });
});
