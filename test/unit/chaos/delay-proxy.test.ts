import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import { connect, createServer, type Server, type Socket } from 'node:net';
import { fileURLToPath } from 'node:url';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { DelayAnswer, DelayCommand } from '../../chaos/docker/delay-proxy.ts';

const DELAY_MS = 120;

/** The proxy carries a connection from node 1 to node 2, which is an echo server. */
describe('the delay proxy', () => {
  let echo: Server;
  let proxy: ChildProcess;
  let port: number;
  let client: Socket;
  const tell = (command: DelayCommand): void => void proxy.send(command);
  const roundTrip = async (text: string): Promise<number> => {
    const began = performance.now();
    client.write(text);
    let heard = '';
    while (heard.length < text.length) heard += String((await once(client, 'data'))[0]);
    expect(heard).toBe(text);
    return performance.now() - began;
  };

  beforeAll(async () => {
    echo = createServer((socket) => socket.pipe(socket)).listen(0, '127.0.0.1');
    await once(echo, 'listening');
    proxy = fork(fileURLToPath(new URL('../../chaos/docker/delay-proxy.ts', import.meta.url)));
    const to = (echo.address() as { port: number }).port;
    tell({ open: '1>2', listenHost: '127.0.0.1', host: '127.0.0.1', port: to, from: 1, to: 2 });
    const [answer] = (await once(proxy, 'message')) as [DelayAnswer];
    port = answer.port;
    client = connect(port, '127.0.0.1');
    await once(client, 'connect');
  });
  afterAll(async () => {
    client.destroy();
    proxy.disconnect();
    await once(proxy, 'exit');
    echo.close();
  });

  it('forwards the bytes in order', async () => {
    await roundTrip('a'.repeat(300_000));
  });

  it('delays both directions', async () => {
    tell({ delay: DELAY_MS });
    await roundTrip('told'); // The command may arrive after these bytes.
    expect(await roundTrip('slow')).toBeGreaterThanOrEqual(2 * DELAY_MS - 10);
    tell({ delay: 0 });
    await roundTrip('told');
  });

  it.each([
    ['to it', [1, 2]],
    ['from it', [2, 1]],
  ] as const)('holds back what is cut, %s, and no more', async (_, cut) => {
    tell({ cuts: [cut] });
    await once(proxy, 'message').catch(() => {}); // The proxy responds once it has the command.
    let over = false;
    const trip = roundTrip('cut').then(() => {
      over = true;
    });
    // These round trips take long enough for an echo to arrive if it were not held back.
    for (let i = 0; i < 50; i += 1) {
      tell({ cuts: [cut] });
      await once(proxy, 'message');
    }
    expect(over).toBe(false);
    tell({ cuts: [] });
    await trip;
  });

  it('drops its connections when it is told to close', async () => {
    const closed = once(client, 'close');
    tell({ close: true });
    await closed;
    const late = connect(port, '127.0.0.1');
    const [error] = (await once(late, 'error')) as [NodeJS.ErrnoException];
    expect(error.code).toBe('ECONNREFUSED');
  });
});
