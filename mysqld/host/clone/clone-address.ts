/**
 * MySQL's CLONE cannot name a donor by an IPv6 address: `clone_valid_donor_list` ends the host at the first colon. For
 * such a donor the agent forwards a port of 127.0.0.1 while the copy runs. TLS still runs from one mysqld to the other.
 */
import { once } from 'node:events';
import { type AddressInfo, connect, createServer, isIPv6, type Socket } from 'node:net';

type Address = Readonly<{ host: string; port: number }>;

/** The address to give to CLONE. Disposing of it ends the forwarding. */
export async function cloneAddress({ host, port }: Address): Promise<Address & AsyncDisposable> {
  if (!isIPv6(host)) return { host, port, [Symbol.asyncDispose]: async () => {} };
  const sockets = new Set<Socket>();
  const forward = (from: Socket, to: Socket): void => {
    sockets.add(from);
    from.pipe(to);
    from.on('error', () => to.destroy());
    from.on('close', () => sockets.delete(from));
  };
  const server = createServer({ noDelay: true }, (recipient) => {
    const donor = connect({ host, port, noDelay: true });
    forward(recipient, donor);
    forward(donor, recipient);
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return {
    host: '127.0.0.1',
    port: (server.address() as AddressInfo).port,
    async [Symbol.asyncDispose]() {
      for (const socket of sockets) socket.destroy();
      await server[Symbol.asyncDispose]();
    },
  };
}
