import { expect, test } from 'vitest';
import { instanceId, makeBallot, nodeId } from '../../../../base/brands.ts';
import { CommitNotices } from '../../../../binlogsvr/core/commit-notices.ts';
import { Outbox } from '../../../../binlogsvr/core/outbox.ts';
import type { Message } from '../../../../binlogsvr/core/paxos/types.ts';
import type { PeerMessage } from '../../../../binlogsvr/core/peers/peer-transport.ts';
import { HandClock } from '../../../support/fakes/hand-clock.ts';

const ballot = makeBallot(1, nodeId(2));
const [chosenUpTo, from] = [instanceId(4), instanceId(5)];
const [durableSeq, leaseAge] = [17, { epoch: 1, renewal: 2, ageMs: 30 }];

test.each<[Message, added: object, waits: boolean]>([
  [{ kind: 'promise', ballot, chosenUpTo, accepted: [] }, { durableSeq, leaseAge }, true],
  [{ kind: 'promisePart', ballot, chosenUpTo, accepted: [], from, more: true }, { durableSeq, leaseAge }, true],
  [{ kind: 'accepted', ballot, instances: [from] }, { durableSeq }, false],
  [{ kind: 'learned', entries: [], chosenUpTo }, { leaseAge, firstRetained: 1 }, false],
  [{ kind: 'accept', ballot, entries: [], chosenUpTo }, {}, false],
  [{ kind: 'commit', ballot, chosenUpTo }, {}, false],
  [{ kind: 'prepare', ballot, from }, {}, false],
])(
  '$0.kind is sent once with all its fields, and a promise only when the voters are on disk',
  (message, added, waits) => {
    const sent: unknown[] = [];
    const waiting: (() => void)[] = [];
    const send = (to: number, each: PeerMessage): void => void sent.push([to, each]);
    const notices = new CommitNotices(send, new HandClock(), 0);
    const changes = { onceSaved: (act: () => void) => waiting.push(act) };
    const outbox = new Outbox({ send }, { durableSeq } as never, { age: () => leaseAge } as never, notices, changes);
    outbox.send({ to: nodeId(2), message });
    expect(sent).toHaveLength(waits ? 0 : 1);
    for (const act of waiting) act();
    expect(sent).toEqual([[2, { ...message, ...added }]]);
  },
);
