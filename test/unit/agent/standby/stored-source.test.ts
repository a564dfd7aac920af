import { fileURLToPath } from 'node:url';
import { expect, test } from 'vitest';
import { sealPassword, unsealPassword } from '../../../../mysqld/host/connections/sealed-password.ts';
import { readAdopted } from '../../../../mysqld/host/files/adopted-file.ts';
import { sourceIn } from '../../../../mysqld/standby-source.ts';
import { SOURCE } from './source-case.ts';

const FIXTURE = fileURLToPath(new URL('../../../fixtures/standby-format-2', import.meta.url));

test('the stored source of a standby stays readable, with its password', async () => {
  const source = sourceIn((await readAdopted(FIXTURE)) ?? {});
  expect(source).toEqual({ ...SOURCE, sealedPassword: expect.any(String) });
  expect(unsealPassword(source?.sealedPassword ?? '', { clusterSecret: 'the secret' }).password).toBe('pässword');
});

test('a standby of format 3 keeps the tables that it ignores', async () => {
  const source = sourceIn((await readAdopted(FIXTURE.replace(/2$/, '3'))) ?? {});
  expect(source).toEqual({ ...SOURCE, sealedPassword: expect.any(String), ignoredTables: ['rds_heartbeat2'] });
});

test('a password can be read while the secret is being replaced, and with no other secret', () => {
  const sealed = sealPassword('word', 'old');
  expect(unsealPassword(sealed, { clusterSecret: 'old' })).toEqual({ password: 'word', isCurrent: true });
  expect(unsealPassword(sealed, { clusterSecret: 'new', otherSecrets: ['old'] })).toEqual({
    password: 'word',
    isCurrent: false,
  });
  expect(() => unsealPassword(sealed, { clusterSecret: 'new' })).toThrow(/give it again with phxsql follow/);
  expect(() => unsealPassword(sealed.slice(0, 8), { clusterSecret: 'old' })).toThrow(/another cluster secret/);
});
