import { expect, test } from 'vitest';
import { instanceId, nodeId } from '../../../../../base/brands.ts';
import type { Suspect } from '../../../../../base/check/trust.ts';
import { SUCCESSOR_LAG_MS_MAX } from '../../../../../base/timing.ts';
import {
  rankSuccessors,
  SUCCESSOR_LAG_MAX,
  type SuccessorFacts,
  trustObjection,
} from '../../../../../binlogsvr/core/lease/successor.ts';
import { initialState } from '../../../../../binlogsvr/core/state/state-machine.ts';
import type { Member } from '../../../../../binlogsvr/core/state/values.ts';

type Candidate = Partial<SuccessorFacts & Pick<Member, 'election' | 'kind'>>;

const CHOSEN = 1000;
const word = (change: object) => ({ word: { executed: instanceId(CHOSEN), lagMs: 0, refusal: '', ...change } });

/** Node 1 is the master, and the candidates are the nodes from 2 on. */
function ranked(candidates: readonly Candidate[], suspects: readonly Suspect[] = []): readonly number[] {
  const members = [{}, ...candidates].map((each, i) => ({ ...each, node: nodeId(i + 1), storeId: `s${i + 1}` }));
  const state = { ...initialState(), members: members.toReversed() };
  const factsOf = ({ node }: Member) => ({ connected: true, chosenUpTo: CHOSEN, ...candidates[node - 2] });
  return rankSuccessors(state, nodeId(1), CHOSEN, factsOf, suspects).nodes;
}

test.each<[Candidate, boolean]>([
  [{ kind: 'learner' }, false],
  [{ connected: false }, false],
  [{ chosenUpTo: CHOSEN - SUCCESSOR_LAG_MAX }, true],
  [{ chosenUpTo: CHOSEN - SUCCESSOR_LAG_MAX - 1 }, false],
  [{ word: null }, false],
  [word({ refusal: 'its mysqld is down' }), false],
  [word({ lagMs: SUCCESSOR_LAG_MS_MAX }), true],
  [word({ lagMs: SUCCESSOR_LAG_MS_MAX + 1 }), false],
])('a node with %j may take over: %s', (candidate, may) => {
  expect(ranked([candidate])).toEqual(may ? [2] : []);
});

test('disk space counts first, then the proof, the preference, the progress and the lower number', () => {
  const worstFirst = [true, false].flatMap((isFull) =>
    [true, false].flatMap((isUnproved) =>
      [{}, { election: 'prefer' as const }].flatMap((rule) =>
        [word({ executed: CHOSEN - 1 }), {}].map((progress) => ({ isFull, isUnproved, ...rule, ...progress })),
      ),
    ),
  );
  expect(ranked(worstFirst)).toEqual(worstFirst.map((_, i) => i + 2).toReversed());
  expect(ranked([{}, {}, {}])).toEqual([2, 3, 4]);
});

test('a suspect must be named, and forced if any of its reasons is that it differs', () => {
  const suspects: Suspect[] = [
    { node: 2, why: 'it cannot read a table' },
    { node: 3, why: 'it cannot read a table' },
    { node: 3, why: 'it differs', differs: true },
  ];
  expect(ranked([{}, {}, {}], suspects)).toEqual([4]);
  expect(trustObjection(suspects, 2)).toContain('switchover 2, because it cannot read');
  expect(trustObjection(suspects, 3)).toContain('switchover 3 --force, because it differs');
});
