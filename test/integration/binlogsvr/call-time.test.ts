// Tests that an RPC's timeout reaches the service that handles it.

import { promisify } from 'node:util';
import { Server, ServerCredentials } from '@grpc/grpc-js';
import { expect, onTestFinished, test, vi } from 'vitest';
import { registerRpc } from '../../../binlogsvr/api/rpc-server.ts';
import type { NodeServices } from '../../../binlogsvr/node-services.ts';
import { createBinlogsvrClient } from '../../../proto/binlogsvr-client.ts';

const SECURITY = { clusterSecret: 'a secret of the cluster', tls: null };

test.each([10_000, 600_000])('a switchover may take the %i ms that its caller gave it', async (timeoutMs) => {
  const switchover = vi.fn(async () => ({ accepted: true }));
  const server = new Server();
  onTestFinished(() => server.forceShutdown());
  registerRpc(server, { switchover } as unknown as NodeServices, SECURITY, 1, null);
  const port = await promisify(server.bindAsync.bind(server))('127.0.0.1:0', ServerCredentials.createInsecure());
  await using client = createBinlogsvrClient(`127.0.0.1:${port}`, SECURITY);
  await client.switchover(2, timeoutMs, 0);
  const terms = { drainMs: 0, force: false, proofMs: 0, isCancelled: expect.any(Function) };
  expect(switchover).toHaveBeenCalledWith(2, timeoutMs, expect.objectContaining(terms));
});
