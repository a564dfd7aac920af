import { mkdtempDisposableSync, utimesSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';
import type { JournalEntry } from '../../../../node/journal/entry.ts';
import { readJournal } from '../../../../node/journal/journal-file.ts';
import { mergeJournals } from '../../../../node/journal/merge.ts';
import { causeOfOutage } from '../../../../node/journal/outage-cause.ts';
import { OutageRecorder } from '../../../../node/journal/outage-recorder.ts';
import type { ClusterStatus } from '../../../../node/status/status.ts';
import { HandClock } from '../../../support/fakes/hand-clock.ts';
import { DOWN, master, merge, up } from '../../../support/fakes/status-replies.ts';
import { eventually } from '../../../support/wait.ts';

const LEASE_MS = 3000;
let dir: ReturnType<typeof mkdtempDisposableSync>;
let clock: HandClock;
let status: ClusterStatus;
beforeEach(() => {
  dir = mkdtempDisposableSync(join(tmpdir(), 'phxsql-outages-'));
  clock = new HandClock();
  status = merge(master(), up(2), up(3));
});
afterEach(() => dir.remove());

function startNode(self: number) {
  const dataDir = join(dir.path, String(self));
  const collector = { collect: async () => status, each: async () => [] };
  const recorder = new OutageRecorder({ dataDir, self, leaseMs: LEASE_MS, collector, clock });
  const see = (node: number | null, epoch = 4): void =>
    recorder.seen({
      master: node === null ? null : { node, host: '', port: 0 },
      epoch,
      readUntilWall: clock.wall() + LEASE_MS,
    });
  const journal = () => readJournal(dataDir, 0, 100);
  const recorded = (count: number) => eventually('entries', 10_000, async () => (await journal()).length === count);
  return { see, journal, recorded, dataDir, close: () => recorder.close() };
}

async function merged(...nodes: ReturnType<typeof startNode>[]) {
  await Promise.all(nodes.map((node) => node.close()));
  return mergeJournals(await Promise.all(nodes.map((node) => node.journal())));
}

it('records a lost majority from the last renewal of the lease, once for all nodes', async () => {
  const nodes = [startNode(2), startNode(1)];
  const began = clock.wall();
  for (const node of nodes) node.see(1);
  status = merge(master(), DOWN, DOWN);
  await clock.pass(LEASE_MS);
  for (const node of nodes) node.see(null);
  await clock.pass(21_000);
  for (const node of nodes) node.see(1);
  const cause = 'only 1 of 3 voters is reachable';
  expect((await merged(...nodes)).map(({ at, what, nodes: by }) => [at - began, what, by])).toEqual([
    [0, `writes stopped: ${cause}`, [1, 2]],
    [24_000, `writes resumed after 24.0 s, with node 1 as master (cause: ${cause})`, [1, 2]],
  ]);
});

it('does not take a node that is cut off for the whole cluster', async () => {
  const node = startNode(3);
  node.see(1);
  status = merge(DOWN, DOWN, up(3));
  node.see(null);
  node.see(1);
  expect((await merged(node)).map(({ what }) => what.slice(0, 29))).toEqual([
    'writes through node 3 stopped',
    'writes through node 3 resumed',
  ]);
});

it('keeps two short periods apart, and notes a majority that is lost during one', async () => {
  const node = startNode(2);
  node.see(1);
  status = merge(DOWN, up(2), up(3));
  node.see(null);
  node.see(1);
  await clock.pass(10);
  node.see(null);
  await clock.pass(1000);
  await node.recorded(3);
  status = merge(DOWN, up(2), DOWN);
  await eventually('the second cause', 10_000, async () => {
    await clock.pass(5000);
    return (await node.journal()).length === 4;
  });
  expect((await merged(node)).map(({ facts }) => facts['state'])).toEqual([
    'stopped',
    'resumed',
    'stopped',
    'still stopped',
  ]);
});

it('after a restart, only a newly elected master records that writes resumed', async () => {
  const before = [1, 2, 3].map(startNode);
  for (const node of before) node.see(1);
  expect(await merged(...before), 'a first start').toEqual([]);
  for (const { dataDir } of before) utimesSync(join(dataDir, 'journal', 'writes.json'), 1000, 1000);
  await clock.pass(60_000);
  const after = [1, 2, 3].map(startNode);
  for (const node of after) node.see(null);
  after[0]?.see(1); // only its monitor was restarted
  for (const node of after.slice(1)) node.see(2, 5);
  expect((await merged(...after)).map(({ what, nodes }) => [what, nodes])).toEqual([
    ['writes resumed after at most 1 min 0 s, with node 2 as master (cause: the nodes were down)', [2]],
  ]);
});

it.each<[JournalEntry['kind'], JournalEntry['facts'], string]>([
  ['node', { signal: 'SIGTERM' }, 'the master, node 1, was stopped'],
  ['switchover', { side: 'former' }, 'planned switchover from node 1'],
  ['role', { from: 'master', reason: 'its disk hangs' }, 'node 1 stopped being the master: its disk hangs'],
  ['switchover', { side: 'next' }, 'the master, node 1, did not confirm its lease in time'],
])("takes the cause from a %s entry in the master's journal", (kind, facts, text) => {
  const entry = { at: 0, node: 1, process: '', pid: 1, seq: 1, kind, what: '', facts };
  expect(causeOfOutage(1, { node: 1, epoch: 4 }, status, [entry]).text).toBe(text);
});
