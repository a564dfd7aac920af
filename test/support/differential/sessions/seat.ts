// Says where a client connects, and from where.

import type { Prng } from '../../../../base/prng.ts';

export type PortName = 'split' | 'rw' | 'ro';
/** `from` is the client's own address. The single server is reached from there too. */
export type Seat = Readonly<{ port: PortName; node: number; from: string; tls: boolean }>;

export const NODES = [1, 2, 3] as const;
/** The first one is also the address of the nodes. */
export const ADDRESSES = ['127.0.0.1', '127.0.0.2', '127.0.0.3', '127.0.0.130'] as const;

/** Returns a seat as a step names it, such as `rw 2 127.0.0.3 tls`. */
export const drawSeat = (random: Prng, port: PortName, node: number = random.pick(NODES)): string =>
  `${port} ${node} ${random.pick(ADDRESSES)} ${random.pick(['plain', 'tls'])}`;

export function parseSeat(text: string): Seat {
  const [, port, node, from = '', security] = /^(split|rw|ro) (\d) (\S+) (plain|tls)/.exec(text) ?? [];
  if (port === undefined) throw new Error(`"${text}" does not name a port, a node, an address, and plain or tls.`);
  return { port: port as PortName, node: Number(node), from, tls: security === 'tls' };
}
