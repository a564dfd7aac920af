import { expect, it } from 'vitest';
import { accountHostFindings } from '../../../../../cli/commands/doctor/account-hosts.ts';

const NODES = ['10.0.0.1', '10.0.0.2', '10.0.1.3'];

function warnings(names: readonly string[], { allowFrom = [] as string[], sendsHeader = false } = {}): string[] {
  const accounts = names.map((name) => {
    const [user = '', host = '', locked] = name.split(/[@ ]/);
    return { user, host, isUsable: locked === undefined };
  });
  const findings = accountHostFindings(accounts, NODES, { sendsHeader, limits: { allowFrom } });
  return findings.filter(({ level }) => level === 'warning').map(({ what }) => what);
}

it('accepts accounts for any host, their twins for the local socket, and the accounts of the cluster', () => {
  expect(warnings(['root@%', 'root@localhost', 'phxsql_agent@localhost'])).toEqual([]);
});

it('names accounts that match no proxy, some proxies, or not every client', () => {
  expect(warnings(['a@localhost', 'b@192.0.2.%', 'b@%', 'c@web.example', 'd@10.0.0.0/24', 'e@10.%'])).toEqual([
    "no client can log in to these accounts through a proxy: 'a'@'localhost', 'b'@'192.0.2.%', 'c'@'web.example'",
    "these accounts work with only some nodes, and refuse clients outside their hosts: 'd'@'10.0.0.0/24'",
    "clients outside the hosts of these accounts are refused under their names: 'e'@'10.%'",
  ]);
});

it('accepts an account for the network of the nodes only if that has all clients of allow_from too', () => {
  const accounts = ['a@10.%', 'b@10.0.0.0/255.255.0.0'];
  expect(warnings(accounts, { allowFrom: ['10.0.7.0/24', '10.0.8.1'] })).toEqual([]);
  expect(warnings(accounts, { allowFrom: ['10.0.0.0/15'] })).toEqual([expect.stringMatching(/names: 'b'@[^,]*$/)]);
});

it('names a locked account only if it keeps clients from another one', () => {
  expect(warnings(['e@%', 'e@192.0.2.7 locked', 'e@localhost locked', 'role@10.% locked'])).toEqual([
    "these accounts allow no login, and keep clients from others of their names: 'e'@'192.0.2.7'",
  ]);
});

it('gives no warning if mysqld is told the address of the client', () => {
  expect(warnings(['b@192.0.2.%'], { sendsHeader: true })).toEqual([]);
});

it('does not advise widening an account that a server without a proxy has too', () => {
  const proxy = { sendsHeader: false, limits: { allowFrom: [] } };
  const advice = (hasPlainServer: boolean) =>
    JSON.stringify(
      accountHostFindings([{ user: 'backup', host: 'localhost', isUsable: true }], NODES, proxy, hasPlainServer),
    );
  expect(advice(false)).toContain('RENAME USER');
  expect(advice(true)).not.toMatch(/RENAME USER|'%'/);
});
