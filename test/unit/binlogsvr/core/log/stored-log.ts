// A short log in a store, with a sample after every fifth value, for the tests of the parts that read and purge it.

import { epochOf, instanceId, nodeId } from '../../../../../base/brands.ts';
import { CHOSEN_BALLOT, type Entry } from '../../../../../binlogsvr/core/paxos/types.ts';
import { apply, initialState, stateToJson } from '../../../../../binlogsvr/core/state/state-machine.ts';
import type { ReplicatedState } from '../../../../../binlogsvr/core/state/state-types.ts';
import { encodeValue } from '../../../../../binlogsvr/core/state/value-codec.ts';
import type { AppendItem, LogValue } from '../../../../../binlogsvr/core/state/values.ts';
import type { PurgePoint } from '../../../../../binlogsvr/core/store/store-port.ts';
import { MemoryDisk, MemoryLogStore } from '../../../../support/fakes/memory-store.ts';
import { appendOf, UUID } from '../../log-world.ts';

export const END = instanceId(40);
export const CUTS = [5, 10, 15, 20, 25, 30, 35, 40];

/** The binlog files that begin at an instance. A file's format description is its name. */
const FILES: Readonly<Record<number, readonly string[]>> = { 7: ['a'], 20: ['b'], 27: ['c', 'd'] };

/** Instance n holds the transaction with the number n. The first two numbers are those of the baseline. */
function valueAt(instance: number): LogValue {
  const node = nodeId(1);
  if (instance === 1) return { kind: 'baseline', node, gtidSet: `${UUID}:1-2`, members: [{ node, storeId: 's1' }] };
  if (instance === 2) return { kind: 'elect', node, basedOnEpoch: epochOf(0), executedUpTo: instanceId(1) };
  const append = appendOf(epochOf(1), instance - 3, instance);
  const files = (FILES[instance] ?? []).map(
    (name): AppendItem => ({ kind: 'file', name, formatDescription: Buffer.from(name) }),
  );
  return { ...append, items: [...files, ...append.items] };
}

export const ENTRIES: readonly Entry[] = Array.from({ length: END }, (_, i) => ({
  instance: instanceId(i + 1),
  ballot: CHOSEN_BALLOT,
  value: encodeValue(valueAt(i + 1)),
}));

const STATES = [initialState()];
for (const { instance } of ENTRIES) STATES.push(apply(stateAt(instance - 1), instance, valueAt(instance)).state);

export function stateAt(index: number): ReplicatedState {
  return STATES[index] as ReplicatedState;
}

/** The snapshot that replaces the log up to `index`. */
export function baseAt(index: number): PurgePoint {
  const state = stateAt(index);
  const formatDescription = Buffer.from(state.file?.name ?? '').toString('base64');
  return { appliedIndex: state.appliedIndex, json: stateToJson(state), formatDescription };
}

/** The sample after instance n was taken at the wall time of n seconds. */
export async function storedLog(purged = 0): Promise<Readonly<{ store: MemoryLogStore; disk: MemoryDisk }>> {
  const disk = new MemoryDisk();
  const identity = { cluster: 'test', node: nodeId(1), storeId: 's1' };
  const { store } = await MemoryLogStore.open({ disk, ...identity, clockWall: () => 0, purgeMargin: 0 });
  await store.write(ENTRIES.map((entry) => ({ kind: 'accepted', entry })));
  const samples = CUTS.map((cut) => ({ instance: instanceId(cut + 1), json: baseAt(cut).json, wallMs: cut * 1000 }));
  await store.saveState(baseAt(END), samples);
  if (purged > 0) await store.purge(baseAt(purged));
  return { store, disk };
}
