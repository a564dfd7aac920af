import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { createAuthority, issue, loadAuthority, type PemPair } from '../../../config/pki/authority.ts';
import { mysqlRequest } from '../../../config/pki/certificates.ts';
import { startTestMysqld } from '../../support/mysqld.ts';

/**
 * mysqld/host/clone/local-clone.ts relies on this: with clone_ssl_ca, a recipient refuses a donor of another
 * authority.
 */
let dir: string;
beforeAll(() => {
  dir = mkdtempSync(join(tmpdir(), 'phxsql-clone-tls-'));
});
afterAll(() => rmSync(dir, { recursive: true, force: true }));

const file = (name: string, text: string): string => {
  writeFileSync(join(dir, name), text, { mode: 0o600 });
  return join(dir, name);
};

test('a donor with a certificate of another authority is refused, and one of the same authority is cloned', async () => {
  const [own, other]: PemPair[] = await Promise.all([
    createAuthority('c', Date.now()),
    createAuthority('c', Date.now()),
  ]);
  const ownCa = file('own.pem', own!.certificate);
  const otherCa = file('other.pem', other!.certificate);
  const certificate = file(
    'donor.pem',
    await issue(await loadAuthority(own!, dir), mysqlRequest(1, ['127.0.0.1'], []), Date.now()),
  );
  const ssl = [`ssl_ca=${ownCa}`, `ssl_cert=${certificate}`, `ssl_key=${certificate}`];
  await using donor = await startTestMysqld({ name: 'donor', cnfOverrides: ssl });
  await using recipient = await startTestMysqld({ name: 'recipient' });
  const open = 'SET GLOBAL super_read_only = 0; SET GLOBAL read_only = 0; SET GLOBAL offline_mode = 0';
  await recipient.query(open);
  await donor.query(
    `${open}; SET sql_log_bin = 0; CREATE USER copy@'%' IDENTIFIED BY 'copy'; GRANT BACKUP_ADMIN ON *.* TO copy@'%'`,
  );
  const clone = (ca: string): Promise<string> =>
    recipient
      .query(
        `SET GLOBAL clone_ssl_ca = '${ca}'; SET GLOBAL clone_valid_donor_list = '127.0.0.1:${donor.port}';
         CLONE INSTANCE FROM copy@'127.0.0.1':${donor.port} IDENTIFIED BY 'copy' REQUIRE SSL`,
      )
      .then(
        () => 'copied',
        (error: { errno: number; message: string }) => `${error.errno} ${error.message}`,
      );
  expect(await clone(otherCa)).toMatch(/^(?!3707).*(certificate|SSL)/i);
  // When the clone is complete, mysqld exits, and nothing restarts it in this test.
  expect(await clone(ownCa)).toMatch(/^3707 /);
});
