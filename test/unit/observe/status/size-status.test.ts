// Tests what `phxsql status` says when the pods of the Helm chart do not match the size in the log.

import { describe, expect, it } from 'vitest';
import { nodeId } from '../../../../base/brands.ts';
import { addressOf, type Release } from '../../../../cli/kubernetes/release.ts';
import type { Reply } from '../../../../observe/status/reply.ts';
import { mergeStatus } from '../../../../observe/status/status.ts';
import { verdictOf } from '../../../../observe/status/verdict.ts';
import type { MemberStatus } from '../../../../proto/binlogsvr-types.ts';
import { failedCall, MASTER, up } from '../../../support/fakes/status-replies.ts';

const RELEASE = { name: 'db', namespace: 'shop', domain: 'cluster.local' } as Release;
const NO_POD: Reply = failedCall('status at db-4:17000: Name resolution failed for target dns:db-4:17000');

/** Each letter of `kinds` is a member: v for a voter, l for a learner. Only the first `pods` of them run. */
function adviceFor(wantedVoters: number, kinds: string, pods: number, down = 0): string {
  const members = [...kinds].map(
    (kind, i) => ({ node: i + 1, kind: kind === 'v' ? 'voter' : 'learner' }) as MemberStatus,
  );
  const status = { members, configVersion: 1, wantedVoters };
  const replyOf = (node: number): Reply =>
    node === 1
      ? up(1, { leaseRemainingMs: 2000 }, MASTER, status)
      : node <= pods && node !== down
        ? up(node, {}, {}, status)
        : NO_POD;
  const nodes = members.map(({ node }) => addressOf(RELEASE, node));
  const replies = new Map(members.map(({ node }) => [nodeId(node), replyOf(node)]));
  return verdictOf(mergeStatus({ cluster: 'db', nodes }, replies, new Map())).next;
}

describe('the advice about the size', () => {
  it.each([
    ['scaling from five to three', 5, 'vvvvv', 3, '`kubectl scale statefulset db --replicas=5`'],
    ['scaling from three to one', 3, 'vvv', 1, '`kubectl scale statefulset db --replicas=3`'],
    ['scaling from three to five', 3, 'vvvll', 5, '`helm upgrade --set size=5`'],
    ['an upgrade that did not finish', 5, 'vvvvl', 5, 'run `helm upgrade` again'],
  ])('after %s', (_, wanted, kinds, pods, advice) => expect(adviceFor(wanted, kinds, pods)).toContain(advice));

  it('is not to scale if a pod runs between two that are missing', () => {
    expect(adviceFor(5, 'vvvvv', 4, 2)).not.toContain('kubectl scale');
  });

  it('is not given if the sizes agree, or outside the chart', () => {
    expect(adviceFor(5, 'vvvvv', 5)).toBe('');
    expect(adviceFor(0, 'vvvll', 5)).toBe('');
    expect(adviceFor(0, 'vvv', 2)).toBe(
      'If it is a container, start it. Otherwise check DNS, and the host name in [[nodes]].',
    );
  });
});
