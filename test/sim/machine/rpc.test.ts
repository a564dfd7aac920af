import { expect, test } from 'vitest';
import type { NodeServices } from '../../../binlogsvr/node-services.ts';
import { Tally } from '../tally.ts';
import { Kernel } from './kernel.ts';
import { Machine, SimProcess } from './process.ts';
import { SimBinlogsvrClient } from './rpc.ts';

test('a subscription ends with a frozen server that dies before it has read the request', async () => {
  const kernel = new Kernel(1);
  const machine = new Machine(kernel, 'node 1');
  const server = { process: new SimProcess(kernel, 'binlogsvr', machine), services: {} as NodeServices };
  const caller = new SimProcess(kernel, 'agent', machine);
  const profile = { delayMs: [1, 1], requestLost: 0, replyLost: 0 } as const;
  const client = new SimBinlogsvrClient(
    kernel,
    caller,
    () => server,
    () => profile,
    new Tally(),
  );
  server.process.freeze(1000);
  let ended: unknown = null;
  client
    .subscribe(new AbortController().signal)
    .next()
    .catch((error: unknown) => {
      ended = error;
    });
  kernel.post(100, () => server.process.kill('killed'));
  await kernel.runUntil(200);
  expect(ended).toMatchObject({ code: 'UNAVAILABLE' });
});

test('a server that is killed while it handles a call does not answer it', async () => {
  const kernel = new Kernel(1);
  const machine = new Machine(kernel, 'node 1');
  const process = new SimProcess(kernel, 'binlogsvr', machine);
  const barrier = async () => {
    process.kill('killed');
    return {};
  };
  const server = { process, services: { barrier } as unknown as NodeServices };
  const caller = new SimProcess(kernel, 'agent', machine);
  // The answer would arrive at once, and so before the news of the broken connection.
  const profile = { delayMs: [0, 0], requestLost: 0, replyLost: 0 } as const;
  const client = new SimBinlogsvrClient(
    kernel,
    caller,
    () => server,
    () => profile,
    new Tally(),
  );
  const outcome = client.barrier(1000).catch((error: unknown) => error);
  await kernel.runUntil(200);
  expect(await outcome).toMatchObject({ code: 'UNAVAILABLE' });
});
