import { expect, test } from 'vitest';
import type { TlsFiles } from '../../../base/topology.ts';
import { followStatements } from '../../../cli/commands/standby/old-server.ts';
import { clusterCaFor } from '../../../cli/commands/standby/way-back.ts';
import { GtidSet } from '../../../mysql/gtid/gtid-set.ts';

const tls = { mysql: null, mysqlCa: '/etc/phxsql/ca.pem' } as TlsFiles;

test.each([
  [{ sslCa: '/old.pem' }, '/there.pem', '/there.pem'],
  [{ sslCa: '/old.pem', clusterCa: '/before.pem' }, undefined, '/before.pem'],
  [{ sslCa: '/old.pem', clusterCa: '/before.pem' }, 'none', ''],
  [{ sslCa: '/old.pem', clusterCa: '' }, undefined, ''],
  [{ sslCa: '' }, undefined, undefined],
])('the old server %j, with --cluster-ca %s, checks against %j', (source, given, wanted) => {
  expect(clusterCaFor(source, given, { tls }, 'Refused')).toBe(wanted);
});

test('an old server that is checked must check the cluster too, if that has an authority', () => {
  expect(() => clusterCaFor({ sslCa: '/old.pem' }, undefined, { tls }, 'Refused')).toThrow('could not check');
  expect(clusterCaFor({ sslCa: '/old.pem' }, undefined, { tls: null }, 'Refused')).toBeUndefined();
});

test.each([
  ['/ca.pem', false, 0],
  ['/ca.pem', true, 1],
  ['', true, 0],
])('with the file %j, and names that count (%s), the channel checks names: %i', (ca, checksNames, checks) => {
  const statements = followStatements(GtidSet.EMPTY, { nodes: [{ host: 'db1', port: 6000 }], ca, checksNames }, 'p');
  expect(statements.join()).toContain(`SOURCE_SSL_CA = '${ca}', SOURCE_SSL_VERIFY_SERVER_CERT = ${checks}`);
});
