import { expect, it } from 'vitest';
import { delay } from '../../../../base/async.ts';
import type { NodeReader } from '../../../../node/check/node-reader.ts';
import type { ProgressFile } from '../../../../node/check/progress.ts';
import type { Readers } from '../../../../node/check/readers.ts';
import { remedies } from '../../../../node/check/remedy.ts';
import { Verification } from '../../../../node/check/run.ts';
import { tableOf } from '../../../../node/check/table.ts';
import type { NodeToolClient } from '../../../../proto/binlogsvr-types.ts';
import { HandClock } from '../../../support/fakes/hand-clock.ts';

const CHUNKS = 10;
const CHUNK_MS = 100;
const GTIDS = '00000000-0000-0000-0000-000000000001:1-5';

/** A master alone, with one table that is read in so many chunks of so many ms. */
async function msAt(load: number): Promise<number> {
  const clock = new HandClock();
  const table = tableOf(
    's',
    't',
    [{ name: 'id', type: 'int', charset: null, virtual: false }],
    [{ name: 'id', part: null }],
  );
  const reader: Partial<NodeReader> = {
    node: 1,
    executed: async () => GTIDS,
    snapshot: async () => {},
    leave: async () => {},
    tables: async () => [['s', 't']],
    definition: async () => new Map(),
    table: async () => table,
    bound: async (_, after) => {
      const next = Number(after?.[0] ?? 0) + 1;
      return next === CHUNKS ? null : [String(next)];
    },
    checksum: async () => {
      await delay(clock, CHUNK_MS);
      return { rows: 1000, text: 'same' };
    },
  };
  const place = { id: 1, epoch: 1, index: 1, appendSeq: 1, gtidSet: GTIDS };
  const client: Partial<NodeToolClient> = { hold: async () => place, endHold: async () => true };
  const readers = {
    open: async () => ({ master: { reader, client }, replicas: [], leftOut: new Map() }),
    close: () => {},
  } as unknown as Readers;
  const verification = new Verification({
    only: '',
    load,
    clock,
    readers,
    say: () => {},
    isolate: async () => {},
    file: { write: () => {} } as unknown as ProgressFile,
    progress: {
      version: 1,
      cluster: 'c',
      only: '',
      began: '',
      done: [],
      current: null,
      rows: 0,
      chunks: 0,
      differences: [],
    },
  });
  const began = clock.now();
  const done = verification.run().then(({ chunks }) => ({ chunks, ms: clock.now() - began }));
  let result: Awaited<typeof done> | null = null;
  void done.then((each) => {
    result = each;
  });
  while (result === null) await clock.pass(10);
  expect(result).toMatchObject({ chunks: CHUNKS });
  return (result as { ms: number }).ms;
}

it('reads for the share of the time it is told', async () => {
  const whole = await msAt(100);
  expect(whole).toBeGreaterThanOrEqual(CHUNKS * CHUNK_MS);
  expect((await msAt(20)) / whole).toBeCloseTo(5, 0);
  expect((await msAt(50)) / whole).toBeCloseTo(2, 0);
});

/** Nodes 1 (the master), 2, … with one table that has no key; whom it takes out of service, and what it tells people. */
async function verified(...contents: readonly string[]): Promise<Readonly<{ isolated: number[]; told: string }>> {
  const clock = new HandClock();
  const place = { id: 1, epoch: 1, index: 1, appendSeq: 1, gtidSet: GTIDS };
  const client: Partial<NodeToolClient> = { hold: async () => place, endHold: async () => true };
  const [master, ...replicas] = contents.map((text, i) => {
    const reader: Partial<NodeReader> = {
      node: i + 1,
      executed: async () => GTIDS,
      snapshot: async () => {},
      leave: async () => {},
      tables: async () => [['s', 't']],
      definition: async () => new Map(),
      table: async () => tableOf('s', 't', [{ name: 'n', type: 'int', charset: null, virtual: false }], []),
      checksum: async () => ({ rows: 1, text }),
    };
    return { reader, client };
  });
  const isolated: number[] = [];
  const verification = new Verification({
    only: '',
    load: 100,
    clock,
    say: () => {},
    readers: {
      open: async () => ({ master, replicas, leftOut: new Map() }),
      close: () => {},
      note: async () => {},
    } as unknown as Readers,
    isolate: async (node) => void isolated.push(node),
    file: { write: () => {} } as unknown as ProgressFile,
    progress: {
      version: 1,
      cluster: 'c',
      only: '',
      began: '',
      done: [],
      current: null,
      rows: 0,
      chunks: 0,
      differences: [],
    },
  });
  let told: string | null = null;
  void verification.run().then(({ differences }) => {
    told = remedies(differences).join('\n');
  });
  while (told === null) await clock.pass(10);
  return { isolated, told };
}

it('takes out of service who differs from the master and most others', async () => {
  const { isolated, told } = await verified('1:a', '1:a', '1:b');
  expect(isolated).toEqual([3]);
  expect(told).toMatch(/^node 3: .*phxsql maintenance off 3$/);
});

it('leaves it to a person where most differ from the master: they may have gone wrong alike', async () => {
  const { isolated, told } = await verified('1:a', '1:b', '1:b');
  expect(isolated).toEqual([]);
  expect(told).toMatch(/^node 1, the master, differs from nodes 2, 3\. .*Compare what differs/);
});
