/** The server that answers for a closed store must not keep a client after the store has opened. */
import { once } from 'node:events';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { silentLogger } from '../../../base/ports.ts';
import { systemClock } from '../../../base/system/system-clock.ts';
import { openWhenPossible } from '../../../binlogsvr/api/closed-store.ts';
import { createAuthority, issue, loadAuthority } from '../../../config/pki/authority.ts';
import { nodeRequest } from '../../../config/pki/certificates.ts';
import { createBinlogsvrClient } from '../../../proto/binlogsvr-client.ts';
import { rpcNodes } from '../../support/rpc-nodes.ts';

test('a client whose TLS handshake ends after the store has opened is disconnected', async () => {
  const dir = await mkdtemp(join(tmpdir(), 'phxsql-closed-'));
  onTestFinished(() => rm(dir, { recursive: true, force: true }));
  const [ca, cert] = [join(dir, 'ca.pem'), join(dir, 'node.pem')];
  const made = await createAuthority('c', Date.now());
  await writeFile(ca, made.certificate);
  const pem = await issue(await loadAuthority(made, dir), nodeRequest('c', 1, '127.0.0.1'), Date.now());
  await writeFile(cert, pem, { mode: 0o600 });
  const tls = { cluster: 'c', ca, cert, key: cert, mysql: null, mysqlCa: ca };
  const security = { clusterSecret: 'a secret of the cluster', tls };
  const self = (await rpcNodes(1))[0]!;

  // The relay holds the handshake back until the store is open.
  const relay = createServer().listen(0, '127.0.0.1');
  await once(relay, 'listening');
  onTestFinished(() => void relay.close());
  await using client = createBinlogsvrClient(`127.0.0.1:${(relay.address() as AddressInfo).port}`, security);
  const answer = client.status(20_000).then(String, String);
  const [near] = (await once(relay, 'connection')) as [Socket];
  const far = await openWhenPossible(
    async (tell) => {
      await tell('migrating');
      const socket = connect(self.rpc, '127.0.0.1');
      await once(socket, 'connect');
      // Connections are accepted in order, so an answer on a later one shows that this one was accepted.
      await using later = createBinlogsvrClient(`127.0.0.1:${self.rpc}`, security);
      await expect(later.status(20_000)).rejects.toThrow('migrating');
      return socket;
    },
    { self, security, clock: systemClock, log: silentLogger },
  );
  for (const socket of [near, far]) {
    socket.on('error', () => {});
    onTestFinished(() => void socket.destroy());
  }
  near.pipe(far).pipe(near);

  expect(await answer).toContain('its store is closed: migrating');
  await expect.poll(() => far.closed, { timeout: 10_000 }).toBe(true);
});
