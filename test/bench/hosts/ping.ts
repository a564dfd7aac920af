// `ping.ts ADDRESS` prints a port, at which it echoes one connection.
// `ping.ts ADDRESS PORT` connects to that port, and prints the median round trip in ms.

import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { medianRoundTrip } from '../round-trip.ts';

const PINGS = 51;
const [host = '', port] = process.argv.slice(2);

if (port === undefined) {
  const server = createServer({ noDelay: true }, (socket) => {
    socket.pipe(socket);
    server.close();
  });
  await once(server.listen(0, host), 'listening');
  console.log(String((server.address() as AddressInfo).port));
} else {
  console.log((await medianRoundTrip(host, Number(port), PINGS)).toFixed(2));
}
