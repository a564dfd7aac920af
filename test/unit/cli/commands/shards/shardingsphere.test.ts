import { expect, test } from 'vitest';
import { parse } from 'yaml';
import { engineFiles } from '../../../../../cli/commands/shards/shardingsphere.ts';
import { parseShardsFile } from '../../../../../cli/commands/shards/shards-file.ts';

const PASSWORD = 'a "pass": #word\\';
const nodesAt = (port: number) => ['db1', 'db2', 'fd00::3'].map((host) => ({ host, port }));

function render(settings: string) {
  const shards = ['a', 'b'].map((name, i) => `{name = "${name}", dir = "${name}", modulus = 2, remainder = ${i}}`);
  const shard = `shards = [${shards}]`;
  const text = `database = "shop"\nuser = "app"\npassword_file = "p"\ntables.t = "id"\n${shard}\n${settings}`;
  const ports = ['a', 'b'].map((name) => ({ name, rw: nodesAt(1), ro: nodesAt(2) }));
  const files = engineFiles({ file: parseShardsFile(text, 'f'), ports, password: PASSWORD, engineName: 'e1' });
  const yamlOf = (name: string) => parse(files[name] ?? '', { logLevel: 'error' });
  return { files, server: yamlOf('server.yaml'), sources: yamlOf('config-shop.yaml').dataSources };
}

const optionsOf = (url: string): URLSearchParams => new URLSearchParams(url.split('?')[1]);

test('a shard lists the read-write ports of all its nodes, and any password survives', () => {
  const { sources, server } = render('');
  expect(Object.keys(sources)).toEqual(['a', 'b']);
  expect(optionsOf(sources.a.url).get('phxsqlNodes')).toBe('db1:1,db2:1,[fd00::3]:1');
  expect(sources.a.password).toBe(PASSWORD);
  expect(server.rules[0].users).toEqual([`app@%:${PASSWORD}`]);
});

test('reads use the read-only ports, but XA recovery never does', () => {
  const reads = render('reads = "replicas"').sources['a-ro'];
  expect(optionsOf(reads.customPoolProps.dataSourceProperties.url).get('phxsqlNodes')).toBe('db1:2,db2:2,[fd00::3]:2');
  expect(optionsOf(reads.url).get('phxsqlNodes')).toBe('db1:1,db2:1,[fd00::3]:1');
});

test('the URLs of two shards share neither host nor port, or only one of them would be recovered', () => {
  const { sources } = render('');
  const [a, b] = [sources.a.url, sources.b.url].map((url) => new URL(url.slice('jdbc:'.length)));
  expect(a?.hostname).not.toBe(b?.hostname);
  expect(a?.port).not.toBe(b?.port);
});

test("the file's JDBC properties replace the defaults", () => {
  const options = optionsOf(render('[jdbc]\nsslMode = "VERIFY_CA"\nx = "a&b=c"').sources.a.url);
  expect([options.getAll('sslMode'), options.get('x')]).toEqual([['VERIFY_CA'], 'a&b=c']);
});

test("the coordinator gets the engine's name and the timeout", () => {
  const properties = render('transaction_timeout_ms = 5000').files['jta.properties'];
  expect(properties).toContain('.tm_unique_name=e1\n');
  expect(properties).toContain('.max_timeout=5000\n');
});
