// Lets the clients of a proxy worker go when its node stops, without ending their transactions.

import { delay } from '../../base/async.ts';
import type { Clock, Logger } from '../../base/ports.ts';
import type { ProxyView } from '../../proxy/routing/view.ts';
import { CLIENTS_MS } from './stop-times.ts';

/**
 * Returns false if no other node serves, as when the whole cluster stops. Clients then have nowhere to go, so a node
 * that stops does not wait for them.
 */
export function othersServe({ master, replicas = [] }: Partial<ProxyView>, self: number): boolean {
  return (master?.node ?? self) !== self || replicas.some(({ node }) => node !== self);
}

export type ReleasePort = Readonly<{
  clients: () => number;
  /** Closes the listeners, and resolves when the last client has been closed outside a transaction, or at the limit. */
  closeBetweenTransactions: (limitMs: number) => Promise<void>;
  /** Resolves as soon as no other node serves. */
  alone: Promise<void>;
  clock: Clock;
  log: Pick<Logger, 'warn'>;
}>;

/** The node's readiness check already fails. The caller closes whatever is left afterwards. */
export async function releaseClients(port: ReleasePort): Promise<void> {
  const { clients, clock, log } = port;
  if (clients() === 0) return;
  const limit = clock.now() + CLIENTS_MS.total;
  const timers = new AbortController();
  const release = async (): Promise<void> => {
    await delay(clock, CLIENTS_MS.notice, timers.signal);
    await port.closeBetweenTransactions(CLIENTS_MS.total - CLIENTS_MS.notice);
    if (clock.now() >= limit)
      log.warn('closing connections that are still busy, because the node stops', { connections: clients() });
  };
  await Promise.race([release(), port.alone]).finally(() => timers.abort());
}
