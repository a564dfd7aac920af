import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import type { Browser, Page } from 'playwright-core';
import { afterAll, beforeAll, beforeEach, describe, expect, test } from 'vitest';
import { silentLogger } from '../../../base/ports.ts';
import type { HistoryPoint } from '../../../node/monitor/history.ts';
import { HttpServer } from '../../../node/monitor/http-server.ts';
import { answer, routesOf } from '../../../node/monitor/routes.ts';
import type { ClusterStatus, NodeState } from '../../../node/status/status.ts';
import { CHROMIUM, launchChromium } from '../../support/chromium.ts';
import { eventually } from '../../support/wait.ts';

const MARKUP = '<img src=x onerror="document.title=1">';
const UUID = 'd2fe2c88-ed1c-11f1-a67e-02fc00000001';
const TOKEN = 'a token of thirty-two characters..';

function node(id: number, state: NodeState['state'], more: Partial<NodeState> = {}): NodeState {
  const at = (port: number) => ({ host: '127.0.0.1', port: port + 10 * (id - 1) });
  return {
    ...{ id, state, reason: '', reachable: true, executedIndex: 10, chosenIndex: 10, lagMs: 0, log: null },
    ...{
      rw: at(54321),
      ro: at(54322),
      split: at(54323),
      dump: at(6000),
      rpc: at(17000),
      mysql: at(11111),
      http: at(18080),
    },
    kind: 'voter',
    serving: state === 'master' || state === 'slave',
    elected: state === 'master',
    notes: [],
    version: '0.1.0',
    mysqlVersion: '9.7.4',
    gtidExecuted: `${UUID}:1-100`,
    pids: { supervisor: 1, mysqld: 1, binlogsvr: 1, agent: 1, sync: 1, monitor: 1, proxy: [1] },
    ...more,
  };
}

const status: ClusterStatus = {
  ...{ cluster: 'shop', epoch: 7, master: 2, gtid: `${UUID}:1-103`, chosenIndex: 12 },
  lease: { holder: 2, remainingMs: 2500 },
  writesStopped: null,
  voters: { total: 3, reachable: 2 },
  mastership: { since: '2026-12-17T20:31:02.000Z', why: 'node 1 was lost' },
  flow: { delayMs: 0, candidate: 1, candidateLagMs: 12, predictedFailoverMs: 4900 },
  warnings: ['node 2: shop.log has no primary key'],
  nodes: [
    node(1, 'slave', { lagMs: 140 }),
    node(2, 'master'),
    node(3, 'recovering', { reason: `copies its data from node 1 ${MARKUP}`, lagMs: null, gtidExecuted: null }),
  ],
};

function history(): readonly HistoryPoint[] {
  const now = Date.now();
  return Array.from({ length: 720 }, (_, i) => ({
    at: now - (719 - i) * 5000,
    ...{ epoch: i < 400 ? 6 : 7, master: 2 },
    tps: 800 + 300 * Math.sin(i / 40),
    ackMs: 3 + Math.cos(i / 25),
    lag: { '1': 100 + 80 * Math.sin(i / 30), '2': 0 },
  }));
}

const monitor = {
  facts: async () => ({ self: 1 }),
  cluster: async () => status,
  history: history(),
  events: async () => [
    {
      ...{ at: Date.now() - 60_000, node: 1, nodes: [1, 2, 3], process: 'binlogsvr', pid: 1, seq: 1 },
      ...{ kind: 'election', what: `node 2 was elected for epoch 7 ${MARKUP}`, facts: { epoch: 7 } },
    },
    {
      ...{ at: Date.now() - 1_000_000, node: 1, nodes: [1], process: 'agent', pid: 1, seq: 2 },
      ...{ kind: 'mysqld', what: 'mysqld is gone', facts: { how: 'signal SIGKILL' } },
    },
  ],
} as never;

describe.skipIf(CHROMIUM === null)(`the status page${CHROMIUM === null ? ' (no chromium)' : ''}`, () => {
  let browser: Browser;
  let server: HttpServer;
  let url = '';
  const asked: number[] = [];
  beforeAll(async () => {
    const routes = routesOf(monitor, 'http', {
      token: TOKEN,
      handOver: async (to) => {
        asked.push(to);
        return { result: 'done', to: 1, epoch: 8, reason: '' };
      },
    });
    const listen = { host: '127.0.0.1', port: 0, tls: null, log: silentLogger };
    server = new HttpServer({ ...listen, answer: (question) => answer(routes, question) });
    url = `http://127.0.0.1:${await server.listen()}/`;
    browser = await launchChromium();
  });
  afterAll(async () => {
    await browser?.close();
    await server?.close();
  });
  beforeEach(() => asked.splice(0));

  /** What the console says, and what it asked of anybody else. */
  async function open(options: Parameters<Browser['newPage']>[0] = {}): Promise<{ page: Page; faults: string[] }> {
    const page = await browser.newPage(options);
    const faults: string[] = [];
    page.on('console', (message) => message.type() === 'error' && faults.push(message.text()));
    page.on('pageerror', (error) => faults.push(error.message));
    page.on('request', (request) => request.url().startsWith(url) || faults.push(`asked ${request.url()}`));
    await page.goto(url);
    await page.getByText('node 2 is master, epoch 7').waitFor();
    await page.getByText(/; master since .*: node 1 was lost$/).waitFor();
    await page.getByText('was elected for epoch 7').waitFor();
    return { page, faults };
  }

  async function shoot(page: Page, name: string): Promise<void> {
    const dir = process.env['PHXSQL_SCREENSHOTS'];
    if (dir === undefined) return;
    mkdirSync(dir, { recursive: true });
    await page.screenshot({ path: join(dir, `${name}.png`), fullPage: true });
  }

  test.each([
    ['light', { colorScheme: 'light' as const, viewport: { width: 1100, height: 900 } }],
    ['dark', { colorScheme: 'dark' as const, viewport: { width: 1100, height: 900 } }],
    ['phone', { viewport: { width: 360, height: 740 }, isMobile: true, hasTouch: true }],
  ])('shows the cluster: %s', async (name, options) => {
    const { page, faults } = await open(options);
    await shoot(page, name);
    const rows = page.locator('#nodes tr');
    expect(await rows.count()).toBe(3);
    expect(await rows.nth(0).innerText()).toContain('140 ms');
    expect(await rows.nth(0).innerText()).toMatch(/\b3\b/); // transactions it lacks
    expect(await page.locator('#warnings').innerText()).toContain('no primary key');
    // The page itself never scrolls sideways.
    expect(await page.evaluate('document.documentElement.scrollWidth <= window.innerWidth')).toBe(true);
    for (const id of ['g-tps', 'g-ack', 'g-lag']) {
      expect(await page.locator(`#${id} path`).first().getAttribute('d')).toMatch(/^M[\d.]+ [\d.]+L/);
    }
    expect(faults).toEqual([]);
    await page.close();
  });

  test('the lease runs down between two answers', async () => {
    const { page } = await open();
    const lease = async () => Number(/lease ([\d.]+) s/.exec(await page.locator('#headline').innerText())?.[1]);
    const first = await lease();
    await eventually('it to run down', 5_000, async () => (await lease()) < first);
    await page.close();
  });

  test('what nodes say is text, whatever it looks like', async () => {
    const { page } = await open();
    expect(await page.locator('img').count()).toBe(0);
    expect(await page.title()).toBe('PhxSQL');
    expect(await page.getByText('onerror').count()).toBeGreaterThan(1);
    await page.close();
  });

  test('everything has a name for who does not see it', async () => {
    const { page } = await open();
    const unnamed = await page.evaluate(`[...document.querySelectorAll('svg[role=img], input, select, button, section')]
      .filter((each) => !(each.getAttribute('aria-label') || each.getAttribute('aria-labelledby') || each.labels?.length || each.textContent.trim()))
      .map((each) => each.outerHTML)`);
    expect(unnamed).toEqual([]);
    expect(await page.getByRole('img', { name: /node 2 master/ }).count()).toBe(1);
    expect(await page.getByRole('img', { name: /Transactions a second: now \d+ \/s/ }).count()).toBe(1);
    expect(await page.getByRole('columnheader').count()).toBe(8);
    await page.close();
  });

  test('switches over with the token, and only with it', async () => {
    const { page } = await open();
    const attempt = async (token: string) => {
      await page.getByLabel('Token', { exact: true }).fill(token);
      await page.getByRole('combobox', { name: 'To', exact: true }).selectOption('1');
      await page.getByRole('button', { name: 'Switch over' }).click();
      await page.locator('#outcome:not(:empty)').waitFor();
      return eventually('an outcome', 5_000, async () => {
        const text = await page.locator('#outcome').innerText();
        return text.startsWith('asks') ? null : text;
      });
    };
    expect(await attempt('wrong')).toBe('not done: the token is missing or wrong');
    expect(asked).toEqual([]);
    expect(await attempt(TOKEN)).toBe('node 1 is master of epoch 8');
    expect(asked).toEqual([1]);
    await page.close();
  });

  test('says so when nobody answers any more', async () => {
    const { page } = await open();
    await page.route('**/page-data', (route) => route.abort());
    await page.getByText('this node does not answer; last known').waitFor();
    await page.close();
  });
});
