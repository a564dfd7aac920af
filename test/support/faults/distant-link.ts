// A link between two sites on this machine, which delays all bytes and can be cut.

import { once } from 'node:events';
import { connect, createServer, type Server, type Socket } from 'node:net';

/** The other site uses this address, with the ports of the nodes themselves. */
export const DISTANT_HOST = '127.0.0.2';

export class DistantLink implements Disposable {
  /** How often either side has sent something. */
  sends = 0;
  readonly #oneWayMs: number;
  readonly #servers: Server[] = [];
  readonly #sockets = new Set<Socket>();
  /** What has arrived while the link is cut, or null while it works. */
  #held: (() => void)[] | null = null;

  constructor(roundTripMs: number) {
    this.#oneWayMs = roundTripMs / 2;
  }

  async forward(ports: readonly number[]): Promise<void> {
    for (const port of ports) {
      const server = createServer({ noDelay: true }, (near) => {
        const far = connect({ host: '127.0.0.1', port, noDelay: true });
        this.#pipe(near, far);
        this.#pipe(far, near);
      });
      this.#servers.push(server.listen(port, DISTANT_HOST));
      await once(server, 'listening');
    }
  }

  /** As with lost packets, nobody is told, and TCP delivers the bytes later. */
  cut(): void {
    this.#held ??= [];
  }

  heal(): void {
    const held = this.#held ?? [];
    this.#held = null;
    for (const deliver of held) deliver();
  }

  #pipe(from: Socket, to: Socket): void {
    const send = (deliver: () => void): void => {
      setTimeout(() => (this.#held === null ? deliver() : this.#held.push(deliver)), this.#oneWayMs);
    };
    this.#sockets.add(from);
    from.on('error', () => {});
    from.on('data', (bytes) => {
      this.sends += 1;
      send(() => to.write(bytes));
    });
    from.on('close', () => {
      this.#sockets.delete(from);
      send(() => to.destroySoon());
    });
  }

  [Symbol.dispose](): void {
    for (const server of this.#servers) server.close();
    for (const socket of this.#sockets) socket.destroy();
  }
}
