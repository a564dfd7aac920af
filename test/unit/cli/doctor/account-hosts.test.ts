import { expect, it } from 'vitest';
import { accountHostFindings } from '../../../../cli/doctor/account-hosts.ts';

const NODES = ['10.0.0.1', '10.0.0.2', '10.0.1.3'];

function warnings(names: readonly string[], { allowFrom = [] as string[], sendsHeader = false } = {}): string[] {
  const accounts = names.map((name) => name.split('@')).map(([user = '', host = '']) => ({ user, host }));
  const findings = accountHostFindings(accounts, NODES, { sendsHeader, limits: { allowFrom } });
  return findings.filter(({ level }) => level === 'warning').map(({ what }) => what);
}

it('accepts accounts for any host, their twins for the local socket, and the accounts of the cluster', () => {
  expect(warnings(['root@%', 'root@localhost', 'phxsql_agent@localhost'])).toEqual([]);
});

it('names accounts that match no proxy, some proxies, or every client', () => {
  expect(warnings(['a@localhost', 'b@192.0.2.%', 'b@%', 'c@web.example', 'd@10.0.0.0/24', 'e@10.%'])).toEqual([
    "no client can log in to these accounts through a proxy: 'a'@'localhost', 'b'@'192.0.2.%', 'c'@'web.example'",
    "these accounts work through the proxies of only some nodes: 'd'@'10.0.0.0/24'",
    "these accounts admit clients from every address: 'e'@'10.%'",
  ]);
});

it('accepts accounts for the addresses of the nodes once allow_from limits the clients', () => {
  expect(warnings(['a@10.0.0.%', 'a@10.0.1.3', 'b@10.0.0.0/255.255.0.0'], { allowFrom: ['10.9.0.0/16'] })).toEqual([]);
});

it('gives no warning if mysqld is told the address of the client', () => {
  expect(warnings(['b@192.0.2.%'], { sendsHeader: true })).toEqual([]);
});

it('does not advise widening an account that a server without a proxy has too', () => {
  const proxy = { sendsHeader: false, limits: { allowFrom: [] } };
  const advice = (hasPlainServer: boolean) =>
    JSON.stringify(accountHostFindings([{ user: 'backup', host: 'localhost' }], NODES, proxy, hasPlainServer));
  expect(advice(false)).toContain('RENAME USER');
  expect(advice(true)).not.toMatch(/RENAME USER|'%'/);
});
