// Tests that gathering writes changes nothing about the bytes that each peer gets.

import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { expect, it, onTestFinished } from 'vitest';
import { Prng } from '../../../base/prng.ts';
import { encodePacket } from '../../../mysql/protocol/packet.ts';
import { Outlet } from '../../../proxy/net/outlet.ts';
import { until } from './fakes.ts';

type Pair = Readonly<{ outlet: Outlet; near: Socket; far: Socket }>;

const loopTurn = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));

async function pair(): Promise<Pair> {
  const server = createServer().listen(0, '127.0.0.1');
  await once(server, 'listening');
  const far = connect((server.address() as AddressInfo).port, '127.0.0.1');
  const [near] = (await once(server, 'connection')) as [Socket];
  server.close();
  onTestFinished(() => void [near.destroy(), far.destroy()]);
  return { outlet: new Outlet(near), near, far };
}

/** Writes a byte to each outlet in one turn, and returns whether all of them have waited for its end. */
async function waits(pairs: readonly Pair[]): Promise<boolean> {
  const before = pairs.map(({ outlet }) => outlet.bytesWrittenDirectly);
  const written = (): number[] => pairs.map(({ outlet }, i) => outlet.bytesWrittenDirectly - before[i]!);
  for (const { outlet } of pairs) outlet.write(Buffer.of(1));
  const haveWaited = written().every((count) => count === 0);
  await loopTurn();
  expect(written()).toEqual(pairs.map(() => 1));
  return haveWaited;
}

it('gathers the writes of several sessions, and seldom lets a single one wait', async () => {
  const pairs = await Promise.all([pair(), pair(), pair()]);
  const count = async (some: readonly Pair[]): Promise<number> => {
    let waited = 0;
    for (let turn = 0; turn < 1500; turn += 1) waited += Number(await waits(some));
    return waited;
  };
  expect(await count(pairs.slice(0, 1))).toBeLessThan(100);
  expect(await count(pairs)).toBeGreaterThan(1100);
});

it('gives each peer its own bytes in order, even if it reads late or another socket is gone', async () => {
  const prng = new Prng(1);
  const pairs = await Promise.all([pair(), pair(), pair(), pair()]);
  const sent = pairs.map((): Buffer[] => []);
  const bytes = (): Buffer => Buffer.alloc(prng.below(prng.pick([20, 5000, 60_000])), prng.below(256));
  for (let step = 0; step < 1500; step += 1) {
    const i = prng.below(pairs.length);
    const { outlet } = pairs[i]!;
    const [first, second] = [bytes(), bytes()];
    const way = prng.below(3);
    if (way === 0) outlet.write(first);
    else if (way === 1) outlet.writeAll([first, second]);
    else outlet.writeCommand(first, second);
    sent[i]!.push(way === 2 ? encodePacket(first, 0) : first, ...(way === 0 ? [] : [second]));
    if (step === 500) pairs[3]!.near.destroy();
    if (prng.chance(1, 20)) await loopTurn();
  }
  Outlet.flush();
  for (const [i, { near, far }] of pairs.slice(0, 3).entries()) {
    near.end();
    expect(Buffer.concat(await far.toArray()).equals(Buffer.concat(sent[i]!))).toBe(true);
  }
});

it('says when short writes have filled a socket, which then drains', async () => {
  const { outlet, near, far } = await pair();
  while (outlet.write(Buffer.alloc(1000))) expect(near.writableLength).toBeLessThan(256 * 1024);
  far.resume();
  await until(() => !near.writableNeedDrain, 'the socket to drain');
  expect(outlet.write(Buffer.of(1))).toBe(true);
});
