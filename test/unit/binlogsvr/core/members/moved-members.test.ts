import { expect, test } from 'vitest';
import { nodeId } from '../../../../../base/brands.ts';
import { movedMembers } from '../../../../../binlogsvr/core/members/moved-members.ts';
import type { Member } from '../../../../../binlogsvr/core/state/values.ts';

const store = { node: nodeId(2), storeId: 'b' };
const old = { host: 'db2', rpc: 1, ports: { rw: 2, ro: 3, dump: 4, mysql: 5, http: 6 } };
const elsewhere = { ...old, host: 'db9' };
const member: Member = { ...store, kind: 'learner', election: 'never', maintenance: true, address: old };

test.each([elsewhere, { ...old, rpc: 9 }, { ...old, ports: { ...old.ports, mysql: 9 } }])(
  'a member that moves to %j keeps everything else',
  (address) => {
    expect(movedMembers([member], [{ ...store, address }], new Map())).toEqual([{ ...member, address }]);
  },
);

test("neither an older build, another store nor the leader's configuration moves a member", () => {
  for (const running of [store, { ...store, storeId: 'c', address: elsewhere }, { ...store, address: old }]) {
    expect(movedMembers([member], [running], new Map([[store.node, elsewhere]]))).toEqual([]);
  }
});

test('a log without addresses gets one only for a node that is not where it is configured', () => {
  const running = [{ ...store, address: elsewhere }];
  expect(movedMembers([store], running, new Map([[store.node, elsewhere]]))).toEqual([]);
  expect(movedMembers([store], running, new Map([[store.node, old]]))).toEqual(running);
});

test('a node without client ports has not moved, although the log leaves those ports out', () => {
  const address = { host: 'db2', rpc: 1 };
  const running = { ...store, address: { ...address, ports: { rw: 0, ro: 0, dump: 0, mysql: 0, http: 0 } } };
  expect(movedMembers([{ ...store, address }], [running], new Map())).toEqual([]);
});

test("another node's address moves no member, and a member that has no known address gets one", () => {
  expect(movedMembers([member], [{ ...store, node: nodeId(3), address: elsewhere }], new Map())).toEqual([]);
  expect(movedMembers([store], [{ ...store, address: old }], new Map())).toEqual([{ ...store, address: old }]);
});
