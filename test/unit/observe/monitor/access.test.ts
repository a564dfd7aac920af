import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { type IncomingHttpHeaders, request as plainRequest } from 'node:http';
import { request as tlsRequest } from 'node:https';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest';
import { initHosts } from '../../../../cli/commands/cluster/init-hosts.ts';
import { readNodeConfig } from '../../../../config/config.ts';
import { faultsOfFiles } from '../../../../config/config-files.ts';
import { ENTRY } from '../../../../node/entry.ts';
import { routesOf } from '../../../../observe/monitor/routes.ts';
import { BIN, runToEnd } from '../../../support/cluster.ts';
import { freePort } from '../../../support/mysqld.ts';
import { eventually } from '../../../support/wait.ts';

const OPEN = [
  ...['/primary', '/master', '/leader', '/read-write', '/replica', '/read-only', '/health', '/ready', '/readiness'],
  ...['/live', '/liveness', '/metrics'],
];
/** Every other route, so that a new one is tested without being named here. */
const PRIVATE = Object.keys(routesOf({} as never)).filter((path) => !OPEN.includes(path) && path !== '/switchover');
const SWITCHOVER_TOKEN = 's'.repeat(40);

const out = mkdtempSync(join(tmpdir(), 'phxsql-access-'));
const inNode = (file: string, node = 1): string => join(out, `node-${node}`, file);
const init = (...hosts: string[]) => initHosts({ hosts, out, dataDir: join(out, 'data'), serviceName: [] });
const monitors: ChildProcess[] = [];
let token = '';

beforeAll(async () => {
  vi.spyOn(process.stderr, 'write').mockReturnValue(true);
  await init('127.0.0.1');
  token = readFileSync(inNode('http-read.token'), 'utf8').trim();
  writeFileSync(inNode('switchover.token'), SWITCHOVER_TOKEN, { mode: 0o600 });
});
afterAll(async () => {
  await Promise.all(monitors.map((monitor) => monitor.kill('SIGKILL') && once(monitor, 'exit')));
  vi.restoreAllMocks();
  rmSync(out, { recursive: true, force: true });
});

type Response = Readonly<{ code: number; headers: IncomingHttpHeaders; body: string }>;

/** Runs a real monitor process with the configuration that `init --hosts` wrote, after `edit` has changed it. */
async function startMonitor(edit: (toml: string) => string) {
  const [port, rpc] = [await freePort(), await freePort()];
  const file = inNode(`${port}.toml`);
  const toml = edit(readFileSync(inNode('node.toml'), 'utf8'))
    .replace('http = 18080', `http = ${port}`)
    .replace('rpc = 17000', `rpc = ${rpc}`);
  writeFileSync(file, toml);
  const monitor = fork(ENTRY, ['internal', 'monitor', '--config', file], { stdio: 'ignore' });
  monitor.send({ kind: 'config', config: readNodeConfig(file) });
  monitors.push(monitor);
  const ask = (scheme: 'http' | 'https', path: string, authorization = '', method = 'GET'): Promise<Response> =>
    new Promise((resolve, reject) => {
      const ca = readFileSync(inNode('ca.pem'));
      const options = { host: '127.0.0.1', port, path, method, ca, headers: { authorization } };
      (scheme === 'http' ? plainRequest : tlsRequest)(options, async (response) => {
        const body = Buffer.concat(await response.toArray()).toString();
        resolve({ code: response.statusCode ?? 0, headers: response.headers, body });
      })
        .on('error', reject)
        .end();
    });
  await eventually('the monitor to listen', () => ask(toml.includes('tls = true') ? 'https' : 'http', '/live'));
  return { port, file, ask };
}

const shownToken = async (config: string): Promise<string> =>
  (await runToEnd(process.execPath, [BIN, 'account', 'http', 'show', '--config', config], 30_000)).trim();

describe('a node that init --hosts configured', () => {
  let node: Awaited<ReturnType<typeof startMonitor>>;
  beforeAll(async () => {
    node = await startMonitor((toml) => toml.replace('[http]', '[http]\ntoken_file = "switchover.token"'));
  });

  test('answers health checks and metrics without a token, with and without TLS', async () => {
    const paths = OPEN.flatMap((path) => [node.ask('http', path), node.ask('https', path)]);
    for (const { code, body } of await Promise.all(paths)) {
      expect([200, 503]).toContain(code);
      expect(body).toMatch(/"node":1|^phxsql_/m);
    }
  });

  test('gives the reason for a failed health check only with the token', async () => {
    const reason = async (authorization: string) =>
      (JSON.parse((await node.ask('https', '/primary', authorization)).body) as { reason: string }).reason;
    expect(await reason('')).toMatch(/^Send the read token/);
    expect(await reason(`Bearer ${token}`)).toMatch(/cluster|supervisor/);
  });

  test('serves everything else only with the token, and only over TLS', async () => {
    expect(PRIVATE).toEqual(expect.arrayContaining(['/', '/status', '/events', '/cluster', '/page-data', '/history']));
    for (const path of PRIVATE) {
      expect((await node.ask('https', path)).code, path).toBe(401);
      expect((await node.ask('https', path, `Bearer ${token}`)).code, path).toBe(200);
      const plain = await node.ask('http', path, `Bearer ${token}`);
      expect(plain.code, path).toBe(path === '/' ? 307 : 403);
      expect(plain.headers['www-authenticate'], 'a browser must not ask for the token without TLS').toBeUndefined();
    }
    expect((await node.ask('http', '/')).headers.location).toBe(`https://127.0.0.1:${node.port}/`);
  });

  test('takes the token from a script or a browser, and nothing that only resembles it', async () => {
    const basic = (text: string): string => `Basic ${Buffer.from(text).toString('base64')}`;
    const code = async (authorization: string) => (await node.ask('https', '/history', authorization)).code;
    for (const right of [`bearer ${token}`, basic(`:${token}`), basic(`dba:${token} `), `Bearer ${SWITCHOVER_TOKEN}`]) {
      expect(await code(right), right).toBe(200);
    }
    const wrongs = [
      token,
      'Bearer',
      `Bearer ${token}0`,
      `Bearer ${token.slice(1)}`,
      basic(token),
      basic(':'),
      'Basic %',
    ];
    for (const wrong of wrongs) expect(await code(wrong), wrong).toBe(401);
    expect((await node.ask('https', '/')).headers['www-authenticate']).toMatch(/^Basic realm=/);
  });

  test('switches over neither with the read token nor without TLS', async () => {
    const post = async (scheme: 'http' | 'https', given: string) =>
      (await node.ask(scheme, '/switchover', `Bearer ${given}`, 'POST')).code;
    expect(await post('https', token)).toBe(401);
    expect(await post('http', SWITCHOVER_TOKEN)).toBe(403);
    expect(await post('https', SWITCHOVER_TOKEN)).toBe(400); // It was let in, and only its body is missing.
  });

  test('closes a connection that ends early or speaks neither protocol, and goes on', async () => {
    for (const bytes of ['', '\x16', '\x16\x03\x01 not TLS', 'not HTTP\r\n\r\n']) {
      const socket = connect(node.port, '127.0.0.1').on('error', () => {});
      await new Promise((resolve) => socket.on('close', resolve).resume().end(bytes));
    }
    expect((await node.ask('http', '/live')).code).toBe(200);
  });

  test('has its token printed by account http show', async () => {
    expect(await shownToken(node.file)).toBe(token);
  });
});

test.each([
  ['on loopback', '127.0.0.1', 'http'],
  ['on all addresses', '0.0.0.0', 'https'],
] as const)('a node %s needs a token even if its configuration names none', async (_, listen, scheme) => {
  const node = await startMonitor((toml) => `listen = "${listen}"\n${toml.replace(/^read_token_file.*$/m, '')}`);
  const shown = await shownToken(node.file);
  for (const path of PRIVATE) {
    expect([307, 401, 403], path).toContain((await node.ask('http', path)).code);
    expect((await node.ask(scheme, path, `Bearer ${token}`)).code, path).toBe(401);
    expect((await node.ask(scheme, path, `Bearer ${shown}`)).code, path).toBe(200);
  }
  expect((await node.ask('http', '/history', `Bearer ${shown}`)).code).toBe(scheme === 'http' ? 200 : 403);
  for (const path of OPEN) expect([200, 503], path).toContain((await node.ask('http', path)).code);
  expect((await node.ask('http', '/primary')).body).toContain('Send the read token');
});

test('a node whose token file is missing lets nobody in, and with tls = true speaks no plain HTTP', async () => {
  const node = await startMonitor((toml) => toml.replace('"http-read.token"', '"missing.token"\ntls = true'));
  const refused = await node.ask('https', '/status', `Bearer ${token}`);
  expect(refused).toMatchObject({ code: 503, body: expect.stringContaining('read_token_file') });
  await expect(node.ask('http', '/live')).rejects.toThrow();
  expect(faultsOfFiles(readNodeConfig(node.file)).join('\n')).toContain('http.read_token_file');
});

test('a host that is added later gets the same token', async () => {
  await init('127.0.0.1', '127.0.0.2');
  expect(readNodeConfig(inNode('node.toml', 2)).http.readTokenFile).toBe(inNode('http-read.token', 2));
  expect(readFileSync(inNode('http-read.token', 2), 'utf8').trim()).toBe(token);
});
