import { expect, test } from 'vitest';
import { nodeId } from '../../../../../base/brands.ts';
import type { PeerMessage } from '../../../../../binlogsvr/core/peers/peer-transport.ts';
import { RepeatFilter } from '../../../../../binlogsvr/core/peers/repeat-filter.ts';
import { at, ballot, entry } from '../paxos/paxos-script.ts';

const PEER = nodeId(2);
const LARGE = 'x'.repeat(100_000);

const accept = (instances: number[], round = 1, value = LARGE): PeerMessage => {
  const entries = instances.map((instance) => entry(instance, ballot(round, 1), value));
  return { kind: 'accept', ballot: ballot(round, 1), entries, chosenUpTo: at(0) };
};

function link() {
  const wire: PeerMessage[] = [];
  let id = 0;
  const filter = new RepeatFilter(
    (_, message) => wire.push(message),
    () => ++id,
  );
  filter.peerUp(PEER);
  const send = (message: PeerMessage) => {
    filter.send(PEER, message);
    return wire.splice(0).map((each) => ('entries' in each ? each.entries.map(({ instance }) => instance) : each.kind));
  };
  return { filter, send };
}

test('A large value is repeated only after a query behind it has been answered.', () => {
  const { filter, send } = link();
  expect(send(accept([1]))).toEqual([[1]]);
  expect(send(accept([1]))).toEqual(['query']);
  expect(send(accept([1, 2]))).toEqual([[2], 'query']);
  filter.answered(PEER, 1);
  expect(send(accept([1, 2]))).toEqual([[1], 'query']);
});

test('A new stream and a new ballot get the value at once, and small values are always repeated.', () => {
  const { filter, send } = link();
  send(accept([1]));
  filter.peerUp(PEER);
  expect(send(accept([1]))).toEqual([[1]]);
  expect(send(accept([1], 2))).toEqual([[1]]);
  send(accept([2], 2, 'small'));
  expect(send(accept([2], 2, 'small'))).toEqual([[2]]);
});

test('A repeated request does not get a second large reply.', () => {
  const { send } = link();
  const entries = [entry(1, ballot(1, 1), LARGE)];
  const common = { chosenUpTo: at(0), leaseAge: null };
  const replies: PeerMessage[] = [
    { ...common, kind: 'learned', entries, firstRetained: 1 },
    { ...common, kind: 'promise', ballot: ballot(2, 2), accepted: entries, durableSeq: 1 },
  ];
  expect([...replies, ...replies].flatMap(send)).toEqual([[1], 'promise', 'query', 'query']);
});
