import { fork } from 'node:child_process';
import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import type { DelayAnswer, DelayCommand } from '../../chaos/docker/delay-proxy.ts';
import { medianRoundTrip } from '../round-trip.ts';

const PINGS = 21;
/** The address that peers connect to, and the one on which nodes listen behind the delay proxy. */
const FRONT = '127.0.0.1';
export const BEHIND = '127.0.0.2';

/** The delay proxy of the chaos suite in front of ports of this machine. */
export class WideArea implements Disposable {
  readonly #proxy = fork(new URL('../../chaos/docker/delay-proxy.ts', import.meta.url));

  /** Connections to `port` are forwarded to the same port at BEHIND. */
  async lead(port: number): Promise<void> {
    await this.#open(port, port);
  }

  /**
   * Returns the resulting round trip in ms. It differs from the request, because timers are coarse and the proxy takes
   * time.
   */
  async setRoundTrip(ms: number): Promise<number> {
    this.#proxy.send({ delay: ms / 2 } satisfies DelayCommand);
    await using echo = createServer({ noDelay: true }, (socket) => socket.pipe(socket)).listen(0, BEHIND);
    await once(echo, 'listening');
    const port = await this.#open((echo.address() as AddressInfo).port, 0);
    // The echo server is closed when this function returns, so the result is awaited here.
    return await medianRoundTrip(FRONT, port, PINGS);
  }

  [Symbol.dispose](): void {
    this.#proxy.kill();
  }

  async #open(port: number, listenPort: number): Promise<number> {
    const command: DelayCommand = { open: '', listenHost: FRONT, listenPort, host: BEHIND, port, from: 0, to: 0 };
    this.#proxy.send(command);
    const [answer] = (await once(this.#proxy, 'message')) as [DelayAnswer];
    return answer.port;
  }
}
