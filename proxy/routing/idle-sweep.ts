// Takes idle sessions off the two servers of a switchover before its drain, while the other clients go on writing.

import { delay } from '../../base/async.ts';
import type { Clock } from '../../base/ports.ts';
import type { ProxyDrain } from './view.ts';

/** A session that was used within this time stays until the drain, because it would only come back. */
export const IDLE_MS = 1000;
/** The other clients of the worker and of mysqld wait for at most this many departures. */
export const BATCH_MAX = 32;

/** Takes one session off its server, unless it has open work or was used in the meantime. It never rejects. */
export type Departure = () => Promise<void>;

export interface SweptPort {
  /** Its clients do not notice a departure, so those that have come back during the sweep can leave again. */
  readonly keepsClients?: boolean;
  /** Returns a departure for each session that has sent its server nothing after `idleSince`. */
  departures?(notice: ProxyDrain, idleSince: number): readonly Departure[];
}

/** Goes through the ports in their order. It stops when `isWanted` turns false. */
export async function sweepIdleSessions(
  ports: readonly SweptPort[],
  notice: ProxyDrain,
  clock: Clock,
  isWanted: () => boolean,
): Promise<void> {
  for (const port of [...ports, ...ports.filter(({ keepsClients }) => keepsClients)]) {
    if (!isWanted()) return;
    const departures = port.departures?.(notice, clock.now() - IDLE_MS) ?? [];
    for (let from = 0; from < departures.length && isWanted(); from += BATCH_MAX) {
      await Promise.all(departures.slice(from, from + BATCH_MAX).map((depart) => depart()));
      await delay(clock, 1);
    }
  }
}
