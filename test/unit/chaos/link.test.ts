import { expect, it } from 'vitest';
import { Link } from '../../../chaos/target/link.ts';
import type { ChaosTarget } from '../../../chaos/target/target.ts';
import { FakeMysql } from '../../support/fakes/fake-mysql.ts';

const NOBODY_LISTENS = 1;

it('a client uses another node only while its own node refuses it', async () => {
  await using server = await FakeMysql.listen(() => []);
  const ports = [server.port, server.port, server.port];
  const target: ChaosTarget = {
    name: 'fake',
    credentials: { user: 'u', password: 'p' },
    means: {},
    heal: async () => {},
    endpoints: (kind) => ports.map((port, i) => ({ node: i + 1, kind, host: server.host, port })),
    view: async () => ({ master: 1, epoch: 1, nodes: [] }),
  };
  const link = new Link(target, 'rw', 1, []);
  const visit = async (): Promise<string> => {
    await link.open();
    link.drop();
    return link.port;
  };
  expect([await visit(), await visit()]).toEqual(['rw:2', 'rw:2']);
  ports[1] = NOBODY_LISTENS;
  await expect(visit()).rejects.toThrow('connect to rw:2');
  expect(await visit()).toBe('rw:3');
  ports[1] = server.port;
  expect(await visit()).toBe('rw:2');
});

it('a client that is to check the certificate does not log in without TLS', async () => {
  await using server = await FakeMysql.listen(() => []);
  const target: ChaosTarget = {
    name: 'fake',
    credentials: { user: 'u', password: 'p', tlsAt: () => ({ ssl: { ca: '' } }) },
    means: {},
    heal: async () => {},
    endpoints: (kind) => [{ node: 1, kind, host: server.host, port: server.port }],
    view: async () => ({ master: 1, epoch: 1, nodes: [] }),
  };
  await expect(new Link(target, 'rw', 0, []).open()).rejects.toThrow('does not support secure');
});
