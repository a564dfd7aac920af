import { expect, it } from 'vitest';
import { peerAgeObjection } from '../../../../binlogsvr/core/state/log-version.ts';
import { judgeCluster } from '../../../../cli/commands/doctor/judge-cluster.ts';
import type { MemberStatus, NodeStatus, View } from '../../../../proto/binlogsvr-types.ts';
import { MASTER, merge, up } from '../../../support/fakes/status-replies.ts';

const members = [1, 2, 3].map((node) => ({ node, kind: 'voter' }) as MemberStatus);
const voter = { membership: { kind: 'voter' }, renewal: 100 } as View;

/** Returns all that `status` and `doctor` advise if node 3 is newer than the others, and has no link to them. */
function adviceIf(reasonOf: (node: number) => string): readonly string[] {
  const old = { version: '0.4.0', peers: [{ node: 3, connected: false, reason: 'closed' }] } as unknown as NodeStatus;
  const peers = [1, 2].map((node) => ({ node, connected: false, reason: reasonOf(node) }));
  const replies = [
    up(1, { ...voter, leaseRemainingMs: 2500 }, MASTER, old),
    up(2, voter, {}, old),
    up(3, { ...voter, renewal: 7, quorum: false }, {}, { version: '0.6.0', peers } as unknown as NodeStatus),
  ];
  const answers = replies.map((reply, i) => ({ node: i + 1, reply, askedAt: 0, answeredAt: 0 }));
  return [...merge(...replies).warnings, ...judgeCluster(answers, members).flatMap(({ remedy }) => remedy || [])];
}

it('gives no other advice about nodes that are refused for their age', () => {
  expect(adviceIf((node) => peerAgeObjection(node, 3, 3) ?? '')).toEqual(
    [1, 2].map((node) => expect.stringContaining(`Node ${node} runs a build that is too old`)),
  );
});

it('blames the network and the versions if the links are down for another reason', () => {
  expect(adviceIf(() => 'no answer').join('\n')).toMatch(
    /its network and its disk.*the network between them.*Open the rpc port.*Install the same version/s,
  );
});
