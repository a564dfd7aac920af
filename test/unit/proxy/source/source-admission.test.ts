// MySQL accounts on the dump port are subject to the settings that protect the client ports.

import { createServer } from 'node:net';
import { createSecureContext } from 'node:tls';
import { expect, test } from 'vitest';
import type { MonoMs } from '../../../../base/brands.ts';
import { silentLogger } from '../../../../base/ports.ts';
import { systemClock } from '../../../../base/system/system-clock.ts';
import { startDumpServer } from '../../../../binlogsvr/dump/dump-server.ts';
import { encodeHandshake } from '../../../../mysql/protocol/handshake.ts';
import { encodePacket } from '../../../../mysql/protocol/packet.ts';
import { NO_VIEW } from '../../../../proxy/routing/view.ts';
import { SourceRelay } from '../../../../proxy/source/source-relay.ts';
import { DEFAULT_SPLIT_LIMITS } from '../../../../proxy/split/host.ts';
import { MemoryLog } from '../../../support/fakes/memory-log.ts';
import { DEFAULT_SPLIT_SETTINGS } from '../../../support/fakes/split-settings.ts';
import { createConnection } from '../../../support/mysql-client.ts';

const HOST = '127.0.0.1';
const account = { user: 'phxsql_repl', password: 'p' };
const GREETING = {
  serverVersion: '9.7.4',
  connectionId: 1,
  scramble: Buffer.alloc(20, 65),
  authPlugin: 'caching_sha2_password',
  capabilities: 0x0fff_ffff,
  charset: 255,
  status: 2,
};

test.each([
  { allowFrom: ['192.0.2.0/24'], requireTls: false, errno: 1130 },
  { allowFrom: [HOST], requireTls: true, errno: 3159 },
])(
  '%j refuses an account before its password reaches the master, and leaves phxsql_repl alone',
  async ({ allowFrom, requireTls, errno }) => {
    let received = 0;
    const master = createServer((socket) => {
      socket
        .on('error', () => {})
        .on('data', ({ length }) => {
          received += length;
        });
      socket.write(encodePacket(encodeHandshake(GREETING), 0));
    });
    await new Promise<void>((resolve) => master.listen(0, HOST, resolve));
    const common = { clock: systemClock, log: silentLogger };
    const relay = new SourceRelay({
      ...common,
      limits: { ...DEFAULT_SPLIT_LIMITS, allowFrom },
      settings: { ...DEFAULT_SPLIT_SETTINGS, requireTls },
      sendsHeader: false,
      leaseLostMs: 1000,
      replicas: { hold: async () => 0, preferred: async () => [] },
    });
    const { port } = master.address() as Readonly<{ port: number }>;
    const lease = { readUntil: Number.MAX_SAFE_INTEGER as MonoMs, readUntilWall: Number.MAX_SAFE_INTEGER };
    relay.setView({ ...NO_VIEW, ...lease, epoch: 1, elected: 1, master: { node: 1, host: HOST, port } });
    const identity = { serverId: 9, serverUuid: 'u', ownServerId: 1, serverVersion: '9.7.4' };
    await using dump = await startDumpServer({
      ...common,
      ...identity,
      host: HOST,
      port: 0,
      account,
      relay: {
        newSessionId: () => 1,
        secureContext: async () => createSecureContext(),
        serve: (arrival) => relay.serve(arrival),
      },
      source: MemoryLog.elected(),
    });
    const at = { host: HOST, port: dump.port };
    await expect(createConnection({ ...at, user: 'root', password: 'guessed' })).rejects.toMatchObject({ errno });
    (await createConnection({ ...at, ...account })).destroy();
    expect(received).toBe(0);
    master.close();
  },
);
