// Reads from a real dump server. Its address differs from the client's, so the client must use TLS.

import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { dumpEvents } from '../../../../backup/archive/dump-client.ts';
import { INTERNAL_ACCOUNTS, internalPassword } from '../../../../base/accounts.ts';
import { silentLogger } from '../../../../base/ports.ts';
import { systemClock } from '../../../../base/system/system-clock.ts';
import type { TlsFiles } from '../../../../base/topology.ts';
import { startDumpServer } from '../../../../binlogsvr/dump/dump-server.ts';
import { createAuthority, issue, loadAuthority } from '../../../../config/pki/authority.ts';
import { mysqlRequest } from '../../../../config/pki/certificates.ts';
import { EVENT_TYPE } from '../../../../mysql/binlog/binlog-event.ts';
import { typeOfEvent } from '../../../../mysql/binlog/row-transaction.ts';
import { GtidSet } from '../../../../mysql/gtid/gtid-set.ts';
import { mysqlCertificateFiles } from '../../../../proto/tls-files.ts';
import { MemoryLog } from '../../../support/fakes/memory-log.ts';

const HOST = '127.0.0.2';
const SECRET = 's'.repeat(32);
const recorded = readFileSync(join(import.meta.dirname, '../../../../mysql/testdata/binlog.000001'));
const formatDescription = recorded.subarray(4, 4 + recorded.readUInt32LE(13));

describe("the archive's client of the dump port", () => {
  let dir: string;
  let tls: TlsFiles;

  beforeAll(async () => {
    dir = mkdtempSync(join(tmpdir(), 'phx-dump-client-'));
    const [ca, mysql] = [join(dir, 'ca.pem'), join(dir, 'mysql.pem')];
    const pair = await createAuthority('c', Date.now());
    const issued = await issue(await loadAuthority(pair, ca), mysqlRequest(1, ['db1'], []), Date.now());
    writeFileSync(ca, pair.certificate);
    writeFileSync(mysql, issued, { mode: 0o600 });
    writeFileSync(join(dir, 'other.pem'), (await createAuthority('other', Date.now())).certificate);
    tls = { cluster: 'c', ca, cert: mysql, key: mysql, mysql, mysqlCa: ca };
  });
  afterAll(() => rmSync(dir, { recursive: true, force: true }));

  async function read(client: Partial<TlsFiles>, clusterSecret = SECRET): Promise<unknown[]> {
    const source = MemoryLog.elected();
    await source.append(1, 0, [{ kind: 'file', name: 'binlog.000001', formatDescription, tellsXa: true }]);
    const server = await startDumpServer({
      ...{ host: HOST, port: 0, serverId: 9, serverUuid: 'u', serverVersion: '9.7.0', ownServerId: 1001 },
      account: { user: INTERNAL_ACCOUNTS.replica, password: internalPassword(SECRET, 'replica') },
      tls: mysqlCertificateFiles(tls),
      source,
      clock: systemClock,
      log: silentLogger,
    });
    onTestFinished(() => server.close());
    const port = { host: HOST, port: server.port, security: { clusterSecret, tls: { ...tls, ...client } } };
    const events = await Array.fromAsync(dumpEvents(port, GtidSet.EMPTY, new AbortController().signal));
    return events.flat().map(typeOfEvent);
  }

  it("reads to the end of the log with a certificate from the cluster's authority", async () => {
    expect(await read({})).toContain(EVENT_TYPE.FORMAT_DESCRIPTION);
  });

  it("refuses another authority, and checks the host name if the authority is not the cluster's", async () => {
    const other = join(dir, 'other.pem');
    await expect(read({ ca: other, mysqlCa: other })).rejects.toThrow(
      /Cannot read the log from .*(certificate|signature)/,
    );
    await expect(read({ ca: other })).rejects.toThrow('does not match');
  });

  it('reports a wrong secret', async () => {
    await expect(read({}, 'x'.repeat(32))).rejects.toThrow('Access denied');
  });
});
