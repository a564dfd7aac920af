// Tests the order and the conditions of the membership changes that the chart's jobs ask for.

import { describe, expect, it } from 'vitest';
import { nodeId } from '../../../../base/brands.ts';
import type { MemberAccess, ReachOptions } from '../../../../cli/commands/member/reach.ts';
import { seenOf } from '../../../../cli/commands/member/seen.ts';
import { grow, shrink } from '../../../../cli/kubernetes/resize.ts';
import { planCluster } from '../../../../cli/local/cluster-dir.ts';
import type { MemberKind, MemberOutcome, MemberStatus } from '../../../../proto/binlogsvr-types.ts';
import { HandClock } from '../../../support/fakes/hand-clock.ts';
import { DOWN, MASTER, up } from '../../../support/fakes/status-replies.ts';

const { nodes } = planCluster(5, 0);

/** A cluster that accepts every change. */
class FakeCluster implements MemberAccess {
  readonly kinds = new Map<number, MemberKind>(nodes.map(({ id }) => [id, 'voter']));
  readonly down = new Set<number>();
  readonly cloning = new Set<number>();
  readonly changes: string[] = [];
  master = 1;
  wantedVoters = 5;
  afterChange: () => void = () => {};

  poll: MemberAccess['poll'] = async () => {
    const members = [...this.kinds].map(([node, kind]) => ({ node, kind }) as MemberStatus);
    const status = { members, configVersion: 1 + this.changes.length, wantedVoters: this.wantedVoters };
    const replyOf = (node: number) => {
      const leader = node === this.master;
      const agent = leader ? MASTER : { servingReads: !this.cloning.has(node) };
      return this.down.has(node) ? DOWN : up(node, { master: this.master, leader }, agent, status);
    };
    return seenOf(nodes, new Map([...this.kinds.keys()].map((node) => [nodeId(node), replyOf(node)])));
  };

  change: MemberAccess['change'] = async (_, change) => {
    if (change.change === 'setWantedVoters') this.wantedVoters = change.voters;
    if (change.change === 'add') this.kinds.set(change.node, 'voter');
    if (change.change === 'remove') this.kinds.delete(change.node);
    if (!this.kinds.has(this.master)) this.master = 1;
    this.changes.push('node' in change ? `${change.change} ${change.node}` : `size ${change.voters}`);
    this.afterChange();
    return { accepted: true, reason: '' } as MemberOutcome;
  };

  /** Returns the error's message, '' after a success, or 'waits'. */
  async run(work: (size: number, options: ReachOptions) => Promise<void>, size: number): Promise<string> {
    const clock = new HandClock();
    let result = 'waits';
    work(size, { access: this, clock, deadline: clock.now() + 3_600_000, say: () => {} }).then(
      () => (result = ''),
      (error: Error) => (result = error.message),
    );
    await clock.pass(60_000);
    return result;
  }
}

describe('shrinking', () => {
  it('stores the size, and then removes the highest node first', async () => {
    const cluster = new FakeCluster();
    expect(await cluster.run(shrink, 3)).toBe('');
    expect(cluster.changes).toEqual(['size 3', 'remove 5', 'remove 4']);
  });

  it.each<[string, (cluster: FakeCluster) => unknown]>([
    ['a node that is down first', (cluster) => cluster.down.add(4)],
    ['the master last', (cluster) => (cluster.master = 5)],
  ])('removes %s', async (_, arrange) => {
    const cluster = new FakeCluster();
    arrange(cluster);
    expect(await cluster.run(shrink, 3)).toBe('');
    expect(cluster.changes).toEqual(['size 3', 'remove 4', 'remove 5']);
  });

  it.each(['down', 'cloning'] as const)('changes nothing while a node that stays is %s', async (state) => {
    const cluster = new FakeCluster();
    cluster[state].add(2);
    expect(await cluster.run(shrink, 3)).toMatch(/^No voter is removed while the others are unhealthy \(node 2: /);
    expect(cluster.changes).toEqual([]);
  });

  it('stops if a node fails between two removals', async () => {
    const cluster = new FakeCluster();
    cluster.afterChange = () => !cluster.kinds.has(5) && cluster.down.add(3);
    expect(await cluster.run(shrink, 3)).toContain('unhealthy (node 3: does not answer');
    expect(cluster.changes).toEqual(['size 3', 'remove 5']);
  });

  it('stops if a later upgrade has stored another size', async () => {
    const cluster = new FakeCluster();
    cluster.afterChange = () => {
      if (!cluster.kinds.has(5)) cluster.wantedVoters = 5;
    };
    expect(await cluster.run(shrink, 3)).toContain('The wanted size is now 5');
    expect(cluster.changes).toEqual(['size 3', 'remove 5']);
  });

  it('asks for no health if there is nothing to remove', async () => {
    const cluster = new FakeCluster();
    cluster.down.add(2);
    expect(await cluster.run(shrink, 5)).toBe('');
    expect(cluster.changes).toEqual([]);
  });
});

describe('growing', () => {
  it('gives a learner its vote only when its MySQL has the data', async () => {
    const cluster = new FakeCluster();
    cluster.kinds.set(4, 'learner').set(5, 'learner');
    cluster.cloning.add(5);
    expect(await cluster.run(grow, 5)).toBe('waits');
    expect(cluster.changes).toEqual(['add 4']);
    cluster.cloning.clear();
    expect(await cluster.run(grow, 5)).toBe('');
    expect(cluster.changes).toEqual(['add 4', 'add 5']);
  });

  it('adds nobody if the log wants another size', async () => {
    const cluster = new FakeCluster();
    cluster.kinds.set(4, 'learner').set(5, 'learner');
    cluster.wantedVoters = 3;
    expect(await cluster.run(grow, 5)).toContain('The wanted size is now 3');
    expect(cluster.changes).toEqual([]);
  });
});
