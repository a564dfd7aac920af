// The stores, states and hellos of a small cluster, for tests of one class at a time.

import { instanceId, nodeId } from '../../../../../base/brands.ts';
import type { Lineage } from '../../../../../base/history/lineage.ts';
import type { PeerHello } from '../../../../../binlogsvr/core/peers/peer-transport.ts';
import { LOG_VERSION } from '../../../../../binlogsvr/core/state/log-version.ts';
import { initialState } from '../../../../../binlogsvr/core/state/state-machine.ts';
import type { ReplicatedState } from '../../../../../binlogsvr/core/state/state-types.ts';
import type { Member } from '../../../../../binlogsvr/core/state/values.ts';
import type { LogStore } from '../../../../../binlogsvr/core/store/store-port.ts';
import { type MemoryDisk, MemoryLogStore } from '../../../../support/fakes/memory-store.ts';

export const addressOf = (node: number, host = 'old') => ({ host, rpc: 17000 + node });

export const storeOf = (node: number, storeId = `s${node}`) => ({ node: nodeId(node), storeId });

export const memberOf = (node: number, more: Partial<Member> = {}): Member => ({
  ...storeOf(node),
  address: addressOf(node),
  ...more,
});

export const MEMBERS = [1, 2, 3].map((node) => memberOf(node));

/** Returns a log of the founding "ours" that has a mark at instance 1, and these digests at 10, 20 and so on. */
export function lineageTo(index: number, ...digests: readonly number[]): Lineage {
  const marks = digests.map((digest, i) => ({ instance: 10 * (i + 1), digest }));
  return { id: 'ours', since: 1, marks: [{ instance: 1, digest: 0 }, ...marks], index };
}

export function stateOf({ index, ...history }: Lineage, more: Partial<ReplicatedState> = {}): ReplicatedState {
  return {
    ...initialState(),
    baseline: { node: nodeId(1), gtidSet: '' },
    members: MEMBERS,
    logVersion: LOG_VERSION,
    appliedIndex: instanceId(index),
    history,
    ...more,
  };
}

/** Returns the hello of a node with an empty store. */
export const helloOf = (node: number, more: Partial<PeerHello> = {}): PeerHello => ({
  ...storeOf(node),
  incarnation: 1,
  durableSeq: 0,
  chosenUpTo: 0,
  empty: true,
  founders: [],
  leaseAge: null,
  logVersion: LOG_VERSION,
  ...more,
});

/** Opens node 1's store as after a power cut. */
export async function reopen(disk: MemoryDisk, sync = async (): Promise<void> => {}): Promise<LogStore> {
  disk.powerCut();
  return (await MemoryLogStore.open({ disk, cluster: 'test', ...storeOf(1), clockWall: () => 0, sync })).store;
}

/** Lets everything happen that needs no time. */
export const settled = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));
