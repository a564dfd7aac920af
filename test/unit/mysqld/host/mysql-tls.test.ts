import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createSecureContext, type SecureContext } from 'node:tls';
import { afterAll, expect, it } from 'vitest';
import { createAuthority, issue, loadAuthority } from '../../../../config/pki/authority.ts';
import { mysqlRequest } from '../../../../config/pki/certificates.ts';
import { mysqlTls } from '../../../../mysqld/host/connections/mysql-tls.ts';
import { createConnection } from '../../../support/mysql-client.ts';
import { FakeMysqld } from '../../proxy/split/fake-mysqld.ts';

const dir = mkdtempSync(join(tmpdir(), 'phx-mysql-tls-'));
afterAll(() => rmSync(dir, { recursive: true }));

it.each(['localhost', '127.0.0.1'])(
  "commands that log in to %s refuse another host's certificate, unless the cluster's own authority issued it",
  async (host) => {
    const made = await createAuthority('company', Date.now());
    const authority = await loadAuthority(made, 'here');
    const mysqlCa = join(dir, 'ca.pem');
    writeFileSync(mysqlCa, made.certificate);
    let context: SecureContext;
    await using server = await FakeMysqld.start('one', undefined, () => context);
    const logIn = async (name: string, ca: string): Promise<number> => {
      const pem = await issue(authority, { ...mysqlRequest(1, [], []), names: [name] }, Date.now());
      context = createSecureContext({ cert: pem, key: pem });
      const tls = { cluster: 'c', ca, cert: '', key: '', mysql: null, mysqlCa };
      const at = { host, port: server.port, user: 'u', password: 'p' };
      (await createConnection({ ...at, ...mysqlTls(tls, host, server.port) })).destroy();
      return server.logins.length;
    };
    await expect(logIn('other.example', 'the-cluster-s.pem')).rejects.toThrow(/altnames/);
    expect(server.logins).toEqual([]);
    expect(await logIn(host, 'the-cluster-s.pem')).toBe(1);
    expect(await logIn('other.example', mysqlCa)).toBe(2);
  },
);
