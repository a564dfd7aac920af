import { mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import type { HostsOptions } from '../../../../../cli/commands/cluster/init-hosts.ts';
import { initHosts } from '../../../../../cli/commands/cluster/init-hosts.ts';
import { COPY_ADVICE } from '../../../../../cli/local/cluster-certificates.ts';
import { readNodeConfig } from '../../../../../config/config.ts';
import { parseHostList } from '../../../../../config/input/hosts.ts';
import { hostMemoryBytes } from '../../../../../config/server-schema.ts';
import { certificatesIn } from '../../../../../proto/tls-files.ts';

let out: string;
beforeEach(() => {
  out = mkdtempSync(join(tmpdir(), 'phxsql-hosts-'));
  vi.spyOn(process.stderr, 'write').mockReturnValue(true);
});
afterEach(() => {
  vi.restoreAllMocks();
  vi.unstubAllEnvs();
  rmSync(out, { recursive: true, force: true });
});

const init = (hosts: readonly string[], more: Partial<HostsOptions> = {}): Promise<void> =>
  initHosts({ hosts, out, cluster: 'prod', dataDir: '/var/lib/phxsql', serviceName: [], ...more });
const config = (node: number) => readNodeConfig(join(out, `node-${node}`, 'node.toml'));
const text = (node: number, file: string): string => readFileSync(join(out, `node-${node}`, file), 'utf8');
const everything = (): Record<string, string> =>
  Object.fromEntries(
    readdirSync(out, { recursive: true, withFileTypes: true })
      .filter((entry) => entry.isFile())
      .map(({ parentPath, name }) => [join(parentPath, name), readFileSync(join(parentPath, name), 'utf8')]),
  );

test.each([{}, { rootPasswordFile: '/dev/null' }])(
  'only a new cluster takes PHXSQL_ROOT_PASSWORD, with %o',
  async (flags) => {
    for (const password of ['the first', 'the second']) {
      vi.stubEnv('PHXSQL_ROOT_PASSWORD', password);
      await init(['db1'], flags);
      expect(text(1, 'root.password')).toBe('the first\n');
    }
    expect(process.stderr.write).toHaveBeenCalledWith(expect.stringContaining('PHXSQL_ROOT_PASSWORD is ignored'));
  },
);

test('each host gets all the files that it needs, readable only by their owner, and not the key of the authority', async () => {
  await init(['db1', 'db2', 'db3'], { serviceName: ['db.example.com'] });
  for (const node of [1, 2, 3]) {
    const files = readdirSync(join(out, `node-${node}`)).toSorted();
    expect(files).toEqual([
      'admin.pem',
      'ca.pem',
      'http-read.token',
      'mysql.pem',
      'node.pem',
      'node.toml',
      'root.password',
      'secret',
    ]);
    for (const file of files) expect(statSync(join(out, `node-${node}`, file)).mode & 0o777, file).toBe(0o600);
    const {
      self,
      nodes,
      join: joins,
      listen,
      local,
      dataDir,
      security,
      adminSecurity,
      mysqlInstallFile,
    } = config(node);
    expect({
      self: self.host,
      // Containers publish it.
      split: self.split,
      nodes: nodes.map(({ host }) => host),
      joins,
      listen,
      local,
      dataDir,
      mysqlInstallFile,
    }).toEqual({
      self: `db${node}`,
      split: 54323,
      nodes: ['db1', 'db2', 'db3'],
      joins: null,
      listen: '0.0.0.0',
      local: '127.0.0.1',
      dataDir: '/var/lib/phxsql',
      mysqlInstallFile: null,
    });
    expect(security.clusterSecret).toBe(config(1).security.clusterSecret);
    expect(security.tls?.cluster).toBe('prod');
    expect(adminSecurity.tls?.cert).toBe(join(out, `node-${node}`, 'admin.pem'));
    expect(text(node, 'root.password')).toBe(text(1, 'root.password'));
  }
});

test('a second run changes nothing, and a further host gets files to join with, and its name in every mysqld certificate', async () => {
  await init(['db1', 'db2', 'db3'], { serviceName: ['db.example.com'] });
  const before = everything();
  await init(['db1', 'db2', 'db3']);
  expect(everything()).toEqual(before);
  const said = vi.mocked(process.stderr.write).mock;
  expect(said.lastCall?.[0]).not.toContain('again');
  await initHosts({ hosts: ['db4', 'db1'], out, dataDir: '/var/lib/phxsql', serviceName: [] });
  expect(said.lastCall?.[0]).toBe(
    [
      ...[1, 2, 3, 4].map((node) => `${out}/node-${node}: for db${node}\n`),
      ...[1, 2, 3].map((node) => `Copy ${out}/node-${node}/mysql.pem to db${node} again.\n`),
      `${COPY_ADVICE} Skip the hosts that are gone.\n`,
    ].join(''),
  );
  expect(config(4)).toMatchObject({ cluster: 'prod', join: { kind: 'voter' }, self: { host: 'db4' } });
  expect(text(1, 'node.toml')).toBe(before[join(out, 'node-1', 'node.toml')]);
  for (const node of [1, 2, 3, 4]) {
    const [mysql] = certificatesIn(text(node, 'mysql.pem'));
    for (const name of ['db1', 'db4', 'db.example.com']) expect(mysql?.checkHost(name), `node ${node}`).toBe(name);
  }
});

test("root's password comes from a file; /dev/null asks for a generated one", async () => {
  const file = join(out, 'given');
  writeFileSync(file, '\uFEFF# root\r\nof the owner \r\n');
  await init(['db1'], { rootPasswordFile: file });
  expect(text(1, 'root.password')).toBe('of the owner\n');
  rmSync(out, { recursive: true });
  await init(['db1'], { rootPasswordFile: '/dev/null' });
  expect(text(1, 'root.password').length).toBeGreaterThan(20);
});

test("another cluster's name and unknown settings are refused", async () => {
  await init(['db1']);
  await expect(init(['db1'], { cluster: 'other' })).rejects.toThrow(/belongs to the cluster prod, not other/);
  const settings = join(out, 'settings.toml');
  writeFileSync(settings, '[proxy]\nworker = 1\n');
  await expect(init(['db1'], { settings })).rejects.toThrow(/did you mean workers/);
});

test('a single host may bootstrap its cluster only for a week, because later it may have a new disk and other members', async () => {
  await init(['db1']);
  const week = Date.now() + 7 * 86_400_000;
  const { foundUntil } = config(1);
  expect(Math.abs(Date.parse(foundUntil ?? '') - week)).toBeLessThanOrEqual(86_400_000);
  await init(['db2']);
  expect([config(1).foundUntil, config(2).foundUntil]).toEqual([foundUntil, null]);
});

test('a host list may have spaces and IPv6 addresses', async () => {
  await init(parseHostList(' db1, [FD00:0::2] ;db3,'));
  expect(config(2)).toMatchObject({
    listen: '::',
    local: '::1',
    nodes: [{ host: 'db1' }, { host: 'fd00::2' }, { host: 'db3' }],
  });
  expect(certificatesIn(text(2, 'node.pem'))[0]?.checkIP('fd00::2')).toBe('fd00::2');
});

test.each<[string, Partial<HostsOptions>, RegExp]>([
  ['db1:3306', {}, /"db1:3306" is more than a host\. Write "db1"/],
  ['[fd00::1]:3306', {}, /Write "fd00::1"/],
  ['root@db1', {}, /Write "db1"/],
  ['10.0.0.256', {}, /not a valid IPv4 address/],
  ['db1,db2,DB1', {}, /DB1 is listed twice/],
  ['a,b,c,d,e,f,g,h,i,j', {}, /at most 9 nodes/],
  ['db1', { cluster: 'My Prod' }, /Write --cluster My-Prod/],
  ['db1', { serviceName: ['db:3306'] }, /--service-name: .*Write "db"/],
  ['db1', { rootPasswordFile: '/no/such/file' }, /does not exist/],
])('--hosts %s with %o is refused before anything is written', async (hosts, more, message) => {
  await expect(init(parseHostList(hosts), more)).rejects.toThrow(message);
  expect(readdirSync(out)).toEqual([]);
});

test('an empty password file is refused', async () => {
  const rootPasswordFile = join(out, 'given');
  writeFileSync(rootPasswordFile, '\n');
  await expect(init(['db1'], { rootPasswordFile })).rejects.toThrow(/contains no password/);
  expect(readdirSync(out)).toEqual(['given']);
});

test('a node sizes MySQL for its host, unless it is on a loopback address or the settings give its memory', async () => {
  const settings = join(out, 'settings.toml');
  await init(['db1', '127.0.0.1']);
  writeFileSync(settings, '[server]\nmemory = 8 GB\n');
  await init(['db3'], { settings });
  expect([1, 2, 3].map((node) => config(node).memoryBytes)).toEqual([hostMemoryBytes(), null, 8 * 2 ** 30]);
  for (const wrong of ['32', '"32M"', '"all"']) {
    writeFileSync(settings, `[server]\nmemory = ${wrong}\n`);
    await expect(init(['db4'], { settings }), wrong).rejects.toThrow('server.memory');
  }
});

test('a new cluster has no distinct connection ids, and a later host follows the cluster that it joins', async () => {
  await init(['db1', 'db2']);
  await init(['db3']);
  // An earlier release wrote the file without the setting.
  writeFileSync(join(out, 'node-1', 'node.toml'), text(1, 'node.toml').replace('distinct_connection_ids = false', ''));
  await init(['db4']);
  expect([1, 2, 3, 4].map((node) => config(node).proxy.limits.distinctIds)).toEqual([true, false, false, true]);
});
