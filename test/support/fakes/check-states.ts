// States of the background check for tests.

import { type CheckState, type Finding, type Groups, NO_CHECK_STATE } from '../../../base/check/check-state.ts';

/** A difference in the rows of s.t, which was found while node 1 was master. */
export const findingOf = (groups: Groups, more: Partial<Finding> = {}): Finding => ({
  schema: 's',
  name: 't',
  aspect: 'rows',
  groups,
  master: 1,
  what: 'node 2: its rows differ',
  at: 0,
  ...more,
});

export const checkJson = (state: Partial<CheckState>): string => JSON.stringify({ ...NO_CHECK_STATE, ...state });

/** The part of the replicated state in which the nodes differ like this. */
export const differIn = (groups: Groups) => ({
  check: { version: 1, json: checkJson({ findings: [findingOf(groups)] }) },
});

export const suspectsOf = (...nodes: readonly number[]) => nodes.map((node) => ({ node, why: 'its data differs' }));
