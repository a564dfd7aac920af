/** One address in front of the dump ports. It stands for a load balancer or a virtual IP address. */
import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { pipeline } from 'node:stream';
import type { HostPort } from '../../support/cluster.ts';

export class OneAddress implements Disposable {
  /** New connections go here. Open ones stay where they are. */
  target: HostPort;
  readonly #clients = new Set<Socket>();
  readonly #server = createServer({ noDelay: true }, (client) => {
    this.#clients.add(client);
    pipeline(client, connect({ ...this.target, noDelay: true }), client, () => {
      client.destroy();
      this.#clients.delete(client);
    });
  });

  private constructor(target: HostPort) {
    this.target = target;
  }

  static async open(target: HostPort): Promise<OneAddress> {
    const address = new OneAddress(target);
    await once(address.#server.listen(0, '127.0.0.1'), 'listening');
    return address;
  }

  get port(): number {
    return (this.#server.address() as AddressInfo).port;
  }

  [Symbol.dispose](): void {
    this.#server.close();
    for (const client of this.#clients) client.destroy();
  }
}
