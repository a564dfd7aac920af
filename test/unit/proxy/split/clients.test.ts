// Tests many sessions at a failover, and clients behind a load balancer.

import { describe, expect, it } from 'vitest';
import { parseErr } from '../../../../mysql/protocol/result.ts';
import { encodeQueryFor } from '../../../../mysql/protocol/statement.ts';
import { encodeProxyHeader, parseProxyHeader } from '../../../../proxy/net/proxy-header.ts';
import { DEFAULT_SPLIT_LIMITS, type SplitLimits } from '../../../../proxy/split/host.ts';
import type { SplitSettings } from '../../../../proxy/split/split-port.ts';
import { RawSession } from '../../../e2e/proxy/raw-session.ts';
import { DEFAULT_SPLIT_SETTINGS } from '../../../support/fakes/split-settings.ts';
import { Client, FakeBackend, TestWorker, until } from '../fakes.ts';
import { FakeMysqld } from './fake-mysqld.ts';

const app = { user: 'app', password: 'pw' };

function start(
  limits: Partial<SplitLimits> = {},
  settings: Partial<SplitSettings> = {},
  headersFrom: readonly string[] = [],
): Promise<TestWorker> {
  const split = {
    limits: { ...DEFAULT_SPLIT_LIMITS, ...limits },
    settings: { ...DEFAULT_SPLIT_SETTINGS, ...settings },
  };
  return TestWorker.start({}, { split, headersFrom });
}

describe('sessions of the statement-aware port when their master is lost', () => {
  it('1000 sessions that cannot go on get their error at once, for a fraction of what opening them cost', async () => {
    await using first = await FakeMysqld.start('first');
    await using proxy = await start();
    proxy.master(1, first.port, 1);
    const sessions: RawSession[] = [];
    // Processor time, and as a ratio: this machine may be busy with other tests. How long clients wait, cluster/client-failover measures.
    const begun = process.cpuUsage();
    while (sessions.length < 1000) {
      sessions.push(
        ...(await Promise.all(Array.from({ length: 50 }, () => RawSession.open(proxy.worker.ports.split, app)))),
      );
    }
    for (const session of sessions) await session.ask(encodeQueryFor('SET @a = 1', false), 1);
    const opening = process.cpuUsage(begun);
    const before = process.cpuUsage();
    proxy.fenced(1);
    const ending = process.cpuUsage(before);
    expect((ending.user + ending.system) / (opening.user + opening.system)).toBeLessThan(1 / 4);
    for (const session of sessions) {
      const { payload, sequence } = await session.next();
      expect(sequence).toBe(0);
      expect(parseErr(payload)).toMatchObject({ errno: 1053, sqlState: '08S01' });
      expect(parseErr(payload).message).toMatch(/epoch 1 is fenced.*user variables/);
    }
    await until(() => first.sessions === 0 && proxy.worker.stats.split?.connections === 0, 'all to be gone');
  });
});

describe('the address of a client behind a load balancer', () => {
  const header = (address: string): Buffer =>
    encodeProxyHeader({ address, port: 4711 }, { address: '10.0.0.9', port: 54323 });
  /** The port reads the accounts before it lets a client of another address in. */
  const ownPasswords = (): string[] => ['own'];
  const access = [{ user: 'app', allow: ['10.0.0.0/8'], deny: ['10.9.0.0/16'] }];

  it('is used for the access rules and passed to the servers', async () => {
    await using first = await FakeMysqld.start('first');
    await using proxy = await start({}, { access, ownPasswords }, ['127.0.0.1']);
    proxy.master(1, first.port, 1);
    const { split } = proxy.worker.ports;
    using allowed = await RawSession.open(split, app, 0, header('10.1.2.3'));
    expect((await allowed.ask(encodeQueryFor('SELECT name', false), 1))[0]?.[0]).toBe(1);
    expect(first.logins.at(-1)?.attributes).toMatchObject({ phxsql_client: '10.1.2.3:4711' });
    for (const address of ['10.9.2.3', '192.0.2.1']) {
      await expect(RawSession.open(split, app, 0, header(address))).rejects.toThrow(
        `account 'app' may not connect from ${address}`,
      );
    }
  });

  it('is sent in a PROXY header to servers that take one', async () => {
    const seen: Buffer[] = [];
    await using backend = await FakeBackend.start((socket) => socket.on('data', (chunk: Buffer) => seen.push(chunk)));
    const split = { limits: DEFAULT_SPLIT_LIMITS, settings: DEFAULT_SPLIT_SETTINGS };
    await using proxy = await TestWorker.start({}, { split, headersFrom: ['127.0.0.1'], sendsHeader: true });
    proxy.master(1, backend.port, 1);
    using client = new Client(proxy.worker.ports.split);
    client.socket.write(header('10.1.2.3'));
    await until(() => seen.length > 0, 'a header');
    expect(parseProxyHeader(seen[0]!)).toMatchObject({ source: { address: '10.1.2.3', port: 4711 } });
  });

  it('counts against max_connections_per_address', async () => {
    await using first = await FakeMysqld.start('first');
    await using proxy = await start({ addressConnectionsMax: 1 }, { ownPasswords }, ['127.0.0.1']);
    proxy.master(1, first.port, 1);
    const { split } = proxy.worker.ports;
    using one = await RawSession.open(split, app, 0, header('10.1.2.3'));
    await expect(RawSession.open(split, app, 0, header('10.1.2.3'))).rejects.toThrow(/max_connections_per_address/);
    using other = await RawSession.open(split, app, 0, header('10.1.2.4'));
    expect(proxy.worker.stats.split?.sessions).toBe(2);
    for (const session of [one, other]) session[Symbol.dispose]();
  });
});
