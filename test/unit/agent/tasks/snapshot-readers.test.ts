// Which sessions that block the applier are spared as snapshots.

import { expect, test } from 'vitest';
import type { TaskContext } from '../../../../agent/shared/context.ts';
import { GRACE_MS, SnapshotReaders } from '../../../../agent/tasks/guards/applier-watch.ts';
import { switchOff } from '../../../../base/rules.ts';

/** Returns the users that node 2 may kill, given the state of node 3, the only other replica. */
async function killed(
  other: Readonly<Record<string, unknown>>,
  { readers = new SnapshotReaders(), now = 0, open = true } = {},
): Promise<string[]> {
  const third = { node: 3, lagMs: 0, kind: 'voter', election: 'neutral', maintenance: false, ...other };
  const nodes = [{ ...third, node: 2, lagMs: 0, kind: 'voter', election: 'neutral', maintenance: false }, third];
  const context = {
    options: { self: { id: 2 }, healthyReplicas: () => nodes },
    views: { view: { members: nodes, open } },
    clock: { now: () => now },
    admin: { runInBackground: async () => [[{ user: 'cdc' }]] },
  } as unknown as TaskContext;
  const blockers = ['cdc', 'app'].map((user, id) => ({ id, user, host: '', statement: '', object: 't' }));
  return (await readers.without(context, blockers)).map(({ user }) => user);
}

test('a CDC account is spared while another node could become master', async () => {
  expect(await killed({})).toEqual(['app']);
});

test.each([{ lagMs: 5000 }, { kind: 'learner' }, { election: 'never' }, { maintenance: true }])(
  'it is not spared if the other replica has %j',
  async (other) => {
    expect(await killed(other)).toEqual(['cdc', 'app']);
  },
);

test('it is spared for a while after the other replica has gone, unless a master is needed', async () => {
  const readers = new SnapshotReaders();
  await killed({}, { readers });
  expect(await killed({ lagMs: 5000 }, { readers, now: GRACE_MS })).toEqual(['app']);
  expect(await killed({ lagMs: 5000 }, { readers, now: GRACE_MS, open: false })).toEqual(['cdc', 'app']);
  expect(await killed({ lagMs: 5000 }, { readers, now: GRACE_MS + 1 })).toEqual(['cdc', 'app']);
});

test('without the rule, a snapshot could keep the cluster from failing over', async () => {
  const on = switchOff('snapshot-yields-to-the-last-candidate');
  try {
    expect(await killed({ kind: 'learner' })).toEqual(['app']);
  } finally {
    on();
  }
});
