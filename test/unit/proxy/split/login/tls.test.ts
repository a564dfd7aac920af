// Tests the certificates of the statement-aware port and of its servers.

import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { connect as connectTls, createSecureContext, type SecureContext } from 'node:tls';
import { expect, it } from 'vitest';
import { createAuthority, issue, loadAuthority } from '../../../../../config/pki/authority.ts';
import { mysqlRequest } from '../../../../../config/pki/certificates.ts';
import { CAPABILITY } from '../../../../../mysql/protocol/capabilities.ts';
import { encodePacket } from '../../../../../mysql/protocol/packet.ts';
import { CertificateFiles } from '../../../../../proto/tls-files.ts';
import { DEFAULT_SPLIT_LIMITS } from '../../../../../proxy/split/host.ts';
import { makeSelfSigned } from '../../../../../proxy/split/login/port-keys.ts';
import { DEFAULT_SPLIT_SETTINGS } from '../../../../support/fakes/split-settings.ts';
import { createConnection } from '../../../../support/mysql-client.ts';
import { TestWorker, until } from '../../fakes.ts';
import { FakeMysqld } from '../fake-mysqld.ts';

/** A self-signed certificate in a file. It is also the only authority that its owner trusts. */
class Pem implements Disposable {
  readonly #dir = mkdtempSync(join(tmpdir(), 'phx-split-tls-'));
  readonly #file = join(this.#dir, 'all.pem');
  cert = '';
  files!: CertificateFiles;

  static async make(): Promise<Pem> {
    const pem = new Pem();
    await pem.rotate();
    return pem;
  }

  async rotate(): Promise<void> {
    const { cert, key } = await makeSelfSigned('test', Date.now());
    this.cert = cert;
    writeFileSync(this.#file, `${cert}\n${key}`);
    this.files ??= new CertificateFiles({ ca: this.#file, cert: this.#file, key: this.#file });
    this.files.poll();
  }

  [Symbol.dispose](): void {
    rmSync(this.#dir, { recursive: true });
  }
}

it('certificates and authorities that are rotated are in use at once, towards clients and servers', async () => {
  using pem = await Pem.make();
  await using server = await FakeMysqld.start('first', undefined, () => pem.files.context);
  const settings = { ...DEFAULT_SPLIT_SETTINGS, certificate: () => pem.files.context, serverCa: () => pem.files.ca };
  await using proxy = await TestWorker.start(
    {},
    { split: { limits: { ...DEFAULT_SPLIT_LIMITS, writeWaitMs: 500 }, settings } },
  );
  proxy.master(1, server.port, 1);
  proxy.set({ master: { node: 1, host: '0.0.0.0', port: server.port } }); // no address of loopback: with TLS
  const dial = async (ca: string): Promise<void> => {
    const { split: port } = proxy.worker.ports;
    const connection = await createConnection({ host: '127.0.0.1', port, user: 'app', password: 'pw', ssl: { ca } });
    await connection.query('SELECT name');
    await connection.end();
  };
  const before = pem.cert;
  await dial(before);
  await pem.rotate();
  await dial(pem.cert);
  await expect(dial(before)).rejects.toThrow(/certificate/);
  expect(server.logins).toHaveLength(2);
});

it("with the company's authority a server has to be the one that was dialled, before any password is sent", async () => {
  const company = await createAuthority('company', Date.now());
  const authority = await loadAuthority(company, 'here');
  let context: SecureContext;
  const certify = async (name: string): Promise<void> => {
    const pem = await issue(authority, { ...mysqlRequest(1, [], []), names: [name] }, Date.now());
    context = createSecureContext({ cert: pem, key: pem });
  };
  await using server = await FakeMysqld.start('first', undefined, () => context);
  const ca = Buffer.from(company.certificate);
  const settings = { ...DEFAULT_SPLIT_SETTINGS, serverCa: () => ca, serverNames: true };
  await using proxy = await TestWorker.start(
    {},
    { split: { limits: { ...DEFAULT_SPLIT_LIMITS, writeWaitMs: 500 }, settings } },
  );
  proxy.master(1, server.port, 1);
  proxy.set({ master: { node: 1, host: '0.0.0.0', port: server.port } });
  const at = { host: '127.0.0.1', port: proxy.worker.ports.split!, user: 'app', password: 'pw' };
  const ssl = { rejectUnauthorized: false };
  await certify('other.example');
  await expect(createConnection({ ...at, ssl })).rejects.toThrow(/altnames/);
  expect(server.logins).toEqual([]);
  await certify('0.0.0.0');
  (await createConnection({ ...at, ssl })).destroy();
  expect(server.logins).toHaveLength(1);
});

it('a login over TLS asks for the TLS requirements and sets the session up in one round trip', async () => {
  using pem = await Pem.make();
  let answers = true;
  const script = (): null | undefined => (answers ? undefined : null);
  await using server = await FakeMysqld.start('first', script, () => pem.files.context);
  const split = { limits: DEFAULT_SPLIT_LIMITS, settings: DEFAULT_SPLIT_SETTINGS };
  await using proxy = await TestWorker.start({}, { split });
  proxy.master(1, server.port, 1);
  proxy.set({ master: { node: 1, host: '0.0.0.0', port: server.port } });
  const at = { host: '127.0.0.1', port: proxy.worker.ports.split, user: 'app', password: 'pw' };
  // The first login also learns the server's defaults.
  await (await createConnection({ ...at, ssl: { rejectUnauthorized: false } })).end();
  answers = false;
  server.statements.length = 0;
  createConnection(at).catch(() => {});
  await until(() => server.statements.length === 3, 'three statements without an answer');
  expect(server.statements.map((sql) => sql.split(' ')[0])).toEqual(['SHOW', 'SELECT', 'SET']);
});

it('a client can resume its TLS session although the port asks for a certificate', async () => {
  await using server = await FakeMysqld.start('first');
  const split = { limits: DEFAULT_SPLIT_LIMITS, settings: DEFAULT_SPLIT_SETTINGS };
  await using proxy = await TestWorker.start({}, { split });
  proxy.master(1, server.port, 1);
  const startTls = async (session?: Buffer) => {
    const socket = connect({ host: '127.0.0.1', port: proxy.worker.ports.split });
    await once(socket, 'data');
    const request = Buffer.alloc(32);
    request.writeUInt32LE(CAPABILITY.PROTOCOL_41 | CAPABILITY.SSL);
    socket.write(encodePacket(request, 1));
    return connectTls({ socket, rejectUnauthorized: false, session });
  };
  const first = await startTls();
  const [session] = await once(first, 'session');
  const second = await startTls(session);
  await once(second, 'secureConnect');
  expect(second.isSessionReused()).toBe(true);
  for (const socket of [first, second]) socket.destroy();
});
