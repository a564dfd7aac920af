import type { ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { networkInterfaces } from 'node:os';
import { describe, expect, test } from 'vitest';
import { type Host, linesOf } from '../../bench/hosts/host.ts';
import { bytesCarried } from '../../bench/hosts/links.ts';
import { Network, networkObstacle } from '../../bench/hosts/network.ts';
import { hasNetem } from '../../chaos/docker/netem.ts';
import { statFieldsOf } from '../../support/process-stat.ts';
import { canRun } from '../../support/tier.ts';

const node = (host: Host, script: string): ChildProcess =>
  host.spawn([process.execPath, '-e', script], { stdio: ['ignore', 'pipe', 'inherit'] });

test('a server has a process session of its own, and ends with its network', async () => {
  const network = await Network.start('loopback');
  const server = node(network.hosts[0], "console.log('up'); setInterval(() => {}, 1000)");
  await linesOf(server, 'The server')();
  const session = Number(statFieldsOf(server.pid!)[3]);
  await network[Symbol.asyncDispose]();
  expect([session, server.signalCode, existsSync(network.hosts[0].dir)]).toEqual([server.pid, 'SIGKILL', false]);
});

describe.each(['netem', 'delay line'] as const)('hosts that are linked by %s', (kind) => {
  const hasLink = kind === 'netem' ? hasNetem() : existsSync('/dev/net/tun');
  const isPossible = canRun(networkObstacle() ?? (hasLink ? null : `this kernel offers no ${kind}`));

  test.runIf(isPossible)('have the round trip that was set last', async () => {
    await using network = await Network.start(kind);
    await network.setRoundTrip(40);
    expect(await network.measureRoundTrip()).toBeGreaterThanOrEqual(40);
    await network.setRoundTrip(4);
    expect(await network.measureRoundTrip()).toSatisfy((ms: number) => ms >= 4 && ms < 40);
  });

  test.runIf(isPossible)('carry a large transfer', async () => {
    await using network = await Network.start(kind);
    await network.setRoundTrip(4);
    const [, from, to] = network.hosts;
    const receiver = `
      let bytes = 0;
      const count = (socket) => socket.on('data', (chunk) => (bytes += chunk.length)).on('end', () => console.log(bytes));
      net.createServer(count).listen(7000, () => console.log('up'));`;
    const nextLine = linesOf(node(to, receiver), 'The receiver');
    await nextLine();
    await once(node(from, `net.connect(7000, '${to.address}').end(Buffer.alloc(50e6))`), 'exit');
    expect(await nextLine()).toBe('50000000');
  });

  test.runIf(isPossible)('leave no device behind', async () => {
    const devices = (): string[] =>
      Object.keys(networkInterfaces()).filter((name) => name.startsWith(`phx${process.pid}-`));
    const network = await Network.start(kind);
    const made = devices();
    await network[Symbol.asyncDispose]();
    expect(made).toHaveLength(3);
    expect(devices()).toEqual([]);
  });
});

describe.runIf(networkObstacle() === null && existsSync('/dev/net/tun'))('one link of the delay line', () => {
  /** Sends datagrams that are 1,000 bytes long with their headers. */
  const send = (from: Host, to: Host, count: number): Promise<unknown> => {
    const script = `const socket = dgram.createSocket('udp4').unref();
      for (let i = 0; i < ${count}; i++) socket.send(Buffer.alloc(972), 7000, '${to.address}');`;
    return once(node(from, script), 'exit');
  };
  /** The kernel sends a few small packets of its own. */
  const arrived = (from: Host, to: Host): number => Math.floor(bytesCarried([from, to]) / 1000);

  test('can be cut while the others carry everything', async () => {
    await using network = await Network.start('delay line');
    const [a, b, c] = network.hosts;
    await network.shape({ roundTripMs: 0, isCut: true }, a, b);
    await send(a, b, 100);
    await send(a, c, 100);
    await expect.poll(() => arrived(a, c)).toBe(100);
    expect(arrived(a, b)).toBe(0);
  });

  test('drops what does not fit into the queue before its limited bandwidth', async () => {
    await using network = await Network.start('delay line');
    const [a, b] = network.hosts;
    await network.shape({ roundTripMs: 200, mbitPerSecond: 0.2 }, b);
    await send(a, b, 300);
    // The pings arrive after everything that was queued.
    await network.setRoundTrip(0);
    await network.measureRoundTrip();
    expect(arrived(a, b)).toSatisfy((count: number) => count >= 5 && count < 150);
  });
});
