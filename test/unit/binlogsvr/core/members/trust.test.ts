// Checks whose data a node trusts, and that a node which was master knows what it alone may have right (I9, I13).

import { describe, expect, test, vi } from 'vitest';
import { nodeId } from '../../../../../base/brands.ts';
import { Membership } from '../../../../../binlogsvr/core/members/membership-service.ts';
import type { Software } from '../../../../../binlogsvr/core/peers/peer-transport.ts';
import type { ReplicatedState } from '../../../../../binlogsvr/core/state/state-types.ts';
import { mastered } from '../../../../script/steps.ts';
import { checkJson, differIn } from '../../../../support/fakes/check-states.ts';
import { helloOf, MEMBERS, memberOf } from '../history/scene.ts';
import { Leader } from './leader.ts';

const provedTo = (upTo: number) => ({ upTo, attachId: 1, clonedAt: 0 });
const proof = (upTo: number, authors: number[]) => ({
  nodes: { 1: provedTo(5), 2: provedTo(5), 3: provedTo(upTo) },
  subjects: [],
  count: 0,
  authors,
});

/** Node 1 is the master, and the last DDL is transaction 5. The last columns are what node 3 may have alone. */
test.each<[string, object, boolean, boolean]>([
  ['was never master', { masters: [1], proof: proof(4, []) }, false, false],
  ['has run DDL that is unproved', { masters: [1, 3], proof: proof(4, [3]) }, true, true],
  ['has been proved since', { masters: [1, 3], proof: proof(5, [3]) }, false, true],
  ['is unproved only in the DDL of others', { masters: [1, 3], proof: proof(4, [1]) }, false, true],
  ['has been found equal', { masters: [1, 3], proof: proof(5, []), equal: { epoch: 1, nodes: [1, 3] } }, false, false],
  [
    'was found equal under another master',
    { masters: [3], proof: proof(5, []), equal: { epoch: 0, nodes: [3] } },
    false,
    true,
  ],
])('a node that %s', async (_, check, hasDefinitions, hasRows) => {
  const { membership, state } = (await mastered()).at(3);
  vi.spyOn(state, 'definedAt', 'get').mockReturnValue(5);
  vi.spyOn(state, 'check', 'get').mockReturnValue({ version: 1, json: checkJson({ epoch: 1, ...check }) });
  const { unlikeIfStopped, ownWrites } = membership.trust;
  expect([unlikeIfStopped, Boolean(ownWrites)]).toEqual([hasDefinitions ? [1, 2] : undefined, hasRows]);
});

describe('under node 2 as master, with node 4 as a witness', () => {
  /** Returns what node 1 knows when the nodes say this about their MySQL. */
  function seen(reports: Record<number, Partial<Software>>, more: Partial<ReplicatedState> = {}): Membership {
    const members = [...MEMBERS, memberOf(4, { kind: 'witness' })];
    const leader = new Leader({ members, master: nodeId(2), ...more });
    const runs = (node: number) => ({ build: '1', mysql: node === 4 ? '' : '8.4.0', ...reports[node] });
    leader.hello = helloOf(1, { runs: runs(1) });
    for (const node of [2, 3, 4]) leader.connect(node, { runs: runs(node) });
    return new Membership(leader.port());
  }

  const checked = (check: object) => ({ definedAt: 5, check: { version: 1, json: checkJson(check) } });

  test.each([
    ['unreadable', 'its MySQL cannot read some objects'],
    ['damaged', 'its data is damaged'],
    ['unlogged', 'it may hold writes that are not in the log'],
  ])('a node that reports %s data is suspect, to itself too', (fault, why) => {
    for (const node of [1, 3]) {
      const { trust, hasUnlogged } = seen({ [node]: { [fault]: true } });
      expect([trust.suspects, hasUnlogged]).toEqual([[{ node, why }], fault === 'unlogged']);
    }
  });

  test('a witness does not count as a node with better data', () => {
    const damaged = { damaged: true };
    expect(seen({ 1: damaged, 2: damaged, 3: damaged }).trust.suspects).toEqual([]);
  });

  test('a difference that the check has found counts, although no node reports anything', () => {
    const { trust } = seen({}, differIn([[2, 3], [1]]));
    expect(trust).toMatchObject({ suspects: [{ node: 1, differs: true }], unlike: [2, 3], unproved: [] });
  });

  test.each([{}, { damaged: true }])('a node is unproved until it was compared in the last DDL (%j)', (report) => {
    const unproved = (upTo: number) => seen({ 1: report }, checked({ proof: proof(upTo, []) })).trust.unproved;
    expect([unproved(4), unproved(5)]).toEqual([[3], []]);
  });

  test.each([1, 3])('node %i is unproved again if it has applied that DDL once more', (node) => {
    const membership = seen({ [node]: { replays: { id: 2, position: 3 } } }, checked({ proof: proof(5, []) }));
    expect([membership.trust.unproved, membership.provedUpTo(node)]).toEqual([[node], 3]);
  });

  test.each([{}, { damaged: true }])('only a former master has writes of its own to protect (%j)', (report) => {
    const trust = (master: number) =>
      seen({ 3: report }, { ...checked({ masters: [1] }), master: nodeId(master) }).trust;
    expect([trust(1).ownWrites, trust(2).ownWrites]).toEqual([undefined, { redefined: [] }]);
  });
});
