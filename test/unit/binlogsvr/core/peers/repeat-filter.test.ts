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

test('Large messages that differ all pass unchanged, and only their repeats are held back.', () => {
  const value = Buffer.from(LARGE);
  const messages = [1, 2].flatMap((number): PeerMessage[] => {
    const entries = [entry(number, ballot(1, 1), LARGE)];
    const common = { chosenUpTo: at(0), leaseAge: null };
    const promise = { ...common, ballot: ballot(2, 2), accepted: entries, durableSeq: 1 };
    return [
      accept([number]),
      { ...common, kind: 'learned', entries, firstRetained: 1 },
      { ...promise, kind: 'promise' },
      { ...promise, kind: 'promisePart', from: at(number), more: true },
      { kind: 'snapshot', index: at(1), crc: 1, total: 9, offset: number, pieceCrc: 1, data: value },
      { kind: 'recalled', instance: at(number), holding: { kind: 'chosen', value } },
    ];
  });
  const wire: PeerMessage[] = [];
  const filter = new RepeatFilter(
    (_, message) => wire.push(message),
    () => 1,
  );
  filter.peerUp(PEER);
  for (const message of [...messages, ...messages]) filter.send(PEER, message);
  expect(wire.splice(0, messages.length).map((message) => messages.indexOf(message))).toEqual([...messages.keys()]);
  expect(wire).toEqual(messages.map(() => ({ kind: 'query', id: 1, behindBulk: true })));
});

test('Only a limited number of messages and queries is remembered.', () => {
  const { filter, send } = link();
  const value = 'x'.repeat(2048);
  for (let instance = 1; instance <= 300; instance += 1) send(accept([instance], 1, value));
  expect(send(accept([1], 1, value))).toEqual([[1]]);
  for (let query = 1; query <= 100; query += 1) send(accept([1], 1, value));
  filter.answered(PEER, 1);
  expect(send(accept([1], 1, value))).toEqual(['query']);
  filter.peerDown(PEER);
  expect(send(accept([1], 1, value))).toEqual([[1]]);
});
