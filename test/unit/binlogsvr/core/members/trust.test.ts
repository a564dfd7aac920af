// Checks that a node which was master knows what it alone may have right (I9, I13).

import { expect, test, vi } from 'vitest';
import { mastered } from '../../../../script/steps.ts';
import { checkJson } from '../../../../support/fakes/check-states.ts';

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
