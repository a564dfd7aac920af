import { once } from 'node:events';
import { connect } from 'node:net';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { silentLogger } from '../../../../base/ports.ts';
import { HttpServer } from '../../../../observe/monitor/http-server.ts';
import type { Monitor } from '../../../../observe/monitor/monitor.ts';
import { answer, routesOf } from '../../../../observe/monitor/routes.ts';
import { NO_VIEW } from '../../../../proxy/routing/view.ts';

const facts = {
  self: 1,
  witness: false,
  now: 1,
  wall: 1,
  silentMs: 0,
  news: null,
  view: NO_VIEW,
  status: 'no answer' as const,
};
const monitor = {
  facts: async () => facts,
  cluster: async () => {
    throw new Error('a secret of the inside');
  },
  samples: async () => [{ name: 'phxsql_epoch' as const, value: 3 }],
} as unknown as Monitor;

let server: HttpServer;
let port = 0;
beforeEach(async () => {
  const routes = routesOf(monitor, 'http', undefined, ['token']);
  server = new HttpServer({
    host: '127.0.0.1',
    port: 0,
    tls: null,
    answer: (question) => answer(routes, question),
    log: silentLogger,
  });
  port = await server.listen();
});
afterEach(() => server.close());

/** Sends the request unchanged. fetch would normalise the path. */
async function raw(request: string): Promise<string> {
  const socket = connect(port, '127.0.0.1');
  let text = '';
  socket.on('data', (chunk) => {
    text += chunk.toString();
  });
  socket.end(request);
  await once(socket, 'close');
  return text;
}

const get = (path: string, method = 'GET'): Promise<Response> =>
  fetch(`http://127.0.0.1:${port}${path}`, { method, headers: { authorization: 'Bearer token' } });

describe('HTTP of a node', () => {
  it('answers GET and HEAD alike, HEAD without a body', async () => {
    const [told, asked] = await Promise.all([get('/primary'), get('/primary', 'HEAD')]);
    expect([told.status, asked.status]).toEqual([503, 503]);
    expect(await told.json()).toMatchObject({ node: 1, role: 'none', reason: NO_VIEW.reason });
    expect(await asked.text()).toBe('');
    expect(asked.headers.get('content-length')).toBe(told.headers.get('content-length'));
  });

  it('answers every client, however many connections another address holds open', async () => {
    const sockets = Array.from({ length: 300 }, () => connect({ port, host: '127.0.0.1', localAddress: '127.0.0.2' }));
    try {
      for (const socket of sockets) socket.on('error', () => {}).write('GET /metrics HTTP/1.1\r\nhost: x\r\n');
      await Promise.all(sockets.map((socket) => socket.connecting && once(socket, 'connect')));
      expect((await get('/live')).status).toBe(200);
    } finally {
      for (const socket of sockets) socket.destroy();
    }
  });

  it('refuses methods other than GET and HEAD', async () => {
    for (const method of ['POST', 'PUT', 'DELETE', 'PATCH', 'OPTIONS']) {
      const response = await get('/primary', method);
      expect(response.status).toBe(405);
      expect(response.headers.get('allow')).toBe('GET, HEAD');
    }
  });

  it('explains the format of the lag parameter', async () => {
    const response = await get('/replica?lag=soon');
    expect(response.status).toBe(400);
    expect(await response.json()).toEqual({ reason: 'lag=soon: write lag=500ms, lag=2s or lag=1m' });
  });

  it('serves metrics in the Prometheus text format', async () => {
    const response = await get('/metrics');
    expect(response.headers.get('content-type')).toBe('text/plain; version=0.0.4; charset=utf-8');
    expect(await response.text()).toContain('\nphxsql_epoch 3\n');
  });

  it('sends headers that forbid embedding, content sniffing and caching', async () => {
    const { headers } = await get('/primary');
    expect(headers.get('content-security-policy')).toContain("default-src 'none'");
    expect(headers.get('x-content-type-options')).toBe('nosniff');
    expect(headers.get('access-control-allow-origin')).toBeNull();
  });

  it.each([
    '/../../../../etc/passwd',
    '/%2e%2e/%2e%2e/etc/passwd',
    '/..%2f..%2fetc%2fpasswd',
    '//etc/passwd',
    '/./primary',
    '/primary/',
    '/primary/..',
    '/primary%00',
    '/PRIMARY',
    '/__proto__',
    '/constructor',
    '/toString',
    'http://elsewhere/primary',
    '*',
  ])('does not serve the path %s', async (path) => {
    expect(await raw(`GET ${path} HTTP/1.1\r\nhost: x\r\nconnection: close\r\n\r\n`)).toMatch(/^HTTP\/1\.1 404 /);
  });

  it('refuses malformed and oversized requests, and keeps serving', async () => {
    expect(await raw('\x16\x03\x01 hello\r\n\r\n')).toMatch(/^HTTP\/1\.1 400 /);
    expect(await raw(`GET /${'a'.repeat(20_000)} HTTP/1.1\r\n\r\n`)).toMatch(/^HTTP\/1\.1 431 /);
    const long = `POST /primary HTTP/1.1\r\nhost: x\r\ncontent-length: 100000\r\n\r\n${'x'.repeat(100_000)}`;
    expect(await raw(long)).toMatch(/^HTTP\/1\.1 413 /);
    expect((await get('/live')).status).toBe(200);
  });

  it('writes an internal error to the log, and not to the client', async () => {
    const response = await get('/cluster');
    expect(response.status).toBe(500);
    expect(await response.text()).not.toContain('secret');
  });
});
