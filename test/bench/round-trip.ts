// Measures the round trip to a server that echoes what it receives.

import { once } from 'node:events';
import { connect } from 'node:net';
import { median } from './matrix.ts';

/** Sends `pings` single bytes over one connection, and returns the median time of their echoes in ms. */
export async function medianRoundTrip(host: string, port: number, pings: number): Promise<number> {
  const socket = connect({ host, port, noDelay: true });
  const times: number[] = [];
  while (times.length < pings) {
    const began = performance.now();
    socket.write('.');
    await once(socket, 'data');
    times.push(performance.now() - began);
  }
  socket.end();
  return median(times);
}
