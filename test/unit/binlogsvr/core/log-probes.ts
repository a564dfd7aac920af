// Lets a test speak to a replicated log as a peer, and watch its transport.

import { vi } from 'vitest';
import { instanceId, nodeId } from '../../../../base/brands.ts';
import { CHOSEN_BALLOT } from '../../../../binlogsvr/core/paxos/types.ts';
import type { PeerMessage } from '../../../../binlogsvr/core/peers/peer-transport.ts';
import { encodeValue } from '../../../../binlogsvr/core/state/value-codec.ts';
import type { LogValue } from '../../../../binlogsvr/core/state/values.ts';
import type { World } from '../log-world.ts';

export const NOOP = { kind: 'noop' } as const;

export function deliver(world: World, from: number, to: number, message: PeerMessage): void {
  world.at(to).onMessage(nodeId(from), world.at(from).self.storeId, message);
}

/** Tells a node that these values are the next chosen ones. */
export function teach(world: World, node: number, ...values: readonly LogValue[]): void {
  const first = world.at(node).chosenIndex + 1;
  const entries = values.map((value, i) => ({
    instance: instanceId(first + i),
    ballot: CHOSEN_BALLOT,
    value: encodeValue(value),
  }));
  const chosenUpTo = instanceId(first + values.length - 1);
  deliver(world, 2, node, { kind: 'learned', entries, chosenUpTo, leaseAge: null, firstRetained: 1 });
}

/** Restarts node 3 with a transport whose calls can be watched. */
export async function watched(world: World) {
  await world.shutDown(3);
  const real = world.network.transport(nodeId(3));
  const transport = { ...real, start: vi.fn(real.start), announce: vi.fn(real.announce), roster: vi.fn(real.roster) };
  world.options = { transport };
  await world.boot(3);
  await world.run(10);
  return transport;
}
