// Tests when a master switches over before its node stops.

import { describe, expect, it } from 'vitest';
import { hasSuccessor, type WayFacts } from '../../../../node/process/make-way.ts';
import type { MemberStatus } from '../../../../proto/binlogsvr-types.ts';

type Other = Partial<MemberStatus> & Readonly<{ runs?: string; is?: 'down' | 'stopping' }>;

/** Node 1 is the master, and the others are nodes 2, 3 and so on. */
function factsWith(others: readonly Other[], view: object = {}): WayFacts {
  const members = [{}, ...others].map((each: Other, i) => ({
    node: i + 1,
    kind: 'voter',
    election: 'neutral',
    ...each,
  }));
  const up = members.slice(1).filter(({ is }) => is !== 'down');
  return {
    view: { node: 1, open: true, master: 1, members, ...view },
    routing: { master: null, replicas: up.filter(({ is, kind }) => is === undefined && kind !== 'witness') },
    connected: up.map(({ node, runs = '8.4.3' }) => ({ node, runs: { mysql: runs } })),
    mysqlVersion: '8.4.3',
  } as unknown as WayFacts;
}

describe('a master that is asked to stop', () => {
  it.each<[string, readonly Other[]]>([
    ['both replicas are healthy', [{}, {}]],
    ['one replica and a witness are left', [{}, { kind: 'witness' }]],
    ['one of five voters is down', [{}, {}, {}, { is: 'down' }]],
    ['one replica still runs its MySQL series', [{ runs: '9.7.0' }, {}]],
  ])('switches over if %s', (_, others) => expect(hasSuccessor(factsWith(others))).toBe(true));

  it.each<[string, readonly Other[]]>([
    ['it is alone', []],
    ['the others would not be a majority', [{}, { is: 'down' }, { kind: 'learner' }]],
    ['the others are stopping too', [{ is: 'stopping' }, { is: 'stopping' }]],
    ['no other node may be elected', [{ election: 'never' }, { maintenance: true }, { kind: 'learner' }]],
    ['it is the last node with the older MySQL series', [{ runs: '9.7.0' }, { runs: '9.7.0' }]],
  ])('does not switch over if %s', (_, others) => expect(hasSuccessor(factsWith(others))).toBe(false));

  it('does not switch over while failover is paused', () => {
    expect(hasSuccessor(factsWith([{}, {}], { pause: { since: 1, until: 0, by: 'dba' } }))).toBe(false);
  });
});
