import { expect, test } from 'vitest';
import type { NodeServices } from '../../../binlogsvr/node-services.ts';
import { Tally } from '../tally.ts';
import { Kernel } from './kernel.ts';
import { Machine, SimProcess } from './process.ts';
import { SimBinlogsvrClient } from './rpc.ts';

/** Returns a client and the process of its server. A message between them takes `delayMs`. */
function connect(delayMs: number, services: object = {}) {
  const kernel = new Kernel(1);
  const machine = new Machine(kernel, 'node 1');
  const server = { process: new SimProcess(kernel, 'binlogsvr', machine), services: services as NodeServices };
  const caller = new SimProcess(kernel, 'agent', machine);
  const profile = { delayMs: [delayMs, delayMs], requestLost: 0, replyLost: 0 } as const;
  const client = new SimBinlogsvrClient(
    kernel,
    caller,
    () => server,
    () => profile,
    new Tally(),
  );
  return { kernel, server, client };
}

test('a subscription ends with a frozen server that dies before it has read the request', async () => {
  const { kernel, server, client } = connect(1);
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
  const barrier = async (): Promise<object> => {
    server.process.kill('killed');
    return {};
  };
  // Without a delay, an answer would arrive before the client notices the broken connection.
  const { kernel, server, client } = connect(0, { barrier });
  const outcome = client.barrier(1000).catch((error: unknown) => error);
  await kernel.runUntil(200);
  expect(await outcome).toMatchObject({ code: 'UNAVAILABLE' });
});
