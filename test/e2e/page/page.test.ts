import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import type { Browser, Page } from 'playwright-core';
import { afterAll, beforeAll, beforeEach, describe, expect, test } from 'vitest';
import { silentLogger } from '../../../base/ports.ts';
import type { HistoryPoint } from '../../../observe/monitor/history.ts';
import { HttpServer } from '../../../observe/monitor/http-server.ts';
import { commandFlagsOf } from '../../../observe/monitor/page-data.ts';
import { answer, routesOf } from '../../../observe/monitor/routes.ts';
import { NO_PIDS } from '../../../observe/pids/pids-file.ts';
import { CANDIDATES, type ClusterStatus, FAILURE, type NodeState, WARNINGS } from '../../../observe/status/status.ts';
import { CHROMIUM, launchChromium } from '../../support/chromium.ts';
import { eventually } from '../../support/wait.ts';

const MARKUP = '<img src=x onerror="document.title=1">';
const UUID = 'd2fe2c88-ed1c-11f1-a67e-02fc00000001';
const TOKEN = 'a token of thirty-two characters..';
const READ_TOKEN = 'another token, which may only read';
const DESKTOP = { viewport: { width: 1100, height: 800 } };
const PHONE = { viewport: { width: 390, height: 740 }, isMobile: true, hasTouch: true };

function node(id: number, state: NodeState['state'], more: Partial<NodeState> = {}): NodeState {
  const at = (port: number) => ({ host: `db${id}.example.com`, port });
  return {
    id,
    state,
    reason: state === 'master' ? 'master' : '',
    reachable: true,
    kind: 'voter',
    serving: state === 'master' || state === 'slave',
    elected: state === 'master',
    notes: [],
    version: '0.1.0',
    mysqlVersion: '9.7.4',
    rw: at(54321),
    ro: at(54322),
    split: at(54323),
    dump: at(6000),
    rpc: at(17000),
    mysql: at(11111),
    http: at(18080),
    gtidExecuted: `${UUID}:1-100`,
    executedIndex: 10,
    chosenIndex: 10,
    lagMs: 0,
    log: null,
    pids: NO_PIDS,
    ...more,
  };
}

const down = (id: number): NodeState =>
  node(id, 'down', {
    reason: `status at db${id}.example.com:17000: No connection established. Last error: Error: connect ECONNREFUSED`,
    reachable: false,
    [FAILURE]: { kind: 'refused', words: 'connection refused' },
    version: null,
    mysqlVersion: null,
    lagMs: null,
    gtidExecuted: null,
  });

const HEALTHY: ClusterStatus = {
  cluster: 'shop',
  epoch: 7,
  master: 2,
  consumers: [],
  holds: [],
  gtid: `${UUID}:1-103`,
  chosenIndex: 12,
  lease: { holder: 2, remainingMs: 2500 },
  writesStopped: null,
  voters: { total: 3, reachable: 3 },
  mastership: { since: new Date(Date.now() - 1_595_000).toISOString(), why: 'mysqld of node 1 ended' },
  flow: { delayMs: 0, candidate: 1, candidateLagMs: 12, predictedFailoverMs: 4900 },
  warnings: [],
  [CANDIDATES]: [1, 2, 3].map((node) => ({
    node,
    wasMaster: node === 1,
    inMaintenance: false,
    isNeverElected: false,
    suspect: '',
  })),
  [WARNINGS]: [],
  nodes: [node(1, 'slave', { lagMs: 140 }), node(2, 'master'), node(3, 'slave', { lagMs: 35 })],
};
const DEGRADED: ClusterStatus = {
  ...HEALTHY,
  warnings: ['node 2: shop.log has no primary key'],
  [WARNINGS]: [{ node: 2, text: 'shop.log has no primary key' }],
  nodes: [
    node(1, 'slave', { lagMs: 77_864 }),
    node(2, 'master'),
    node(3, 'recovering', { reason: `copies its data from node 1 ${MARKUP}`, lagMs: null, gtidExecuted: null }),
  ],
};
const NO_MAJORITY: ClusterStatus = {
  ...HEALTHY,
  master: null,
  mastership: null,
  flow: null,
  lease: { holder: null, remainingMs: 0 },
  writesStopped: 'only 1 of 3 voters is reachable',
  voters: { total: 3, reachable: 1 },
  nodes: [
    node(1, 'recovering', { elected: true, reason: 'master; a majority did not confirm it in time' }),
    down(2),
    down(3),
  ],
};

let status = HEALTHY;

function history(): readonly HistoryPoint[] {
  const now = Date.now();
  return Array.from({ length: 720 }, (_, i) => ({
    at: now - (719 - i) * 5000,
    epoch: i < 400 ? 6 : 7,
    master: i < 399 ? 1 : i === 399 ? null : 2,
    tps: i === 399 ? 0 : 800 + 300 * Math.sin(i / 40),
    ackMs: 3 + Math.cos(i / 25),
    lag: { '1': 100 + 80 * Math.sin(i / 30), '2': 0, '3': 40 + 20 * Math.sin(i / 11) },
  }));
}

const HISTORY = history();
const monitor = {
  facts: async () => ({ self: 1 }),
  cluster: async () => status,
  commandFlags: commandFlagsOf({ file: '/etc/phxsql/node.toml', mysqlInstallFile: null }),
  history: HISTORY,
  events: async () => [
    {
      at: Date.now() - 1_600_000,
      node: 1,
      nodes: [1, 2, 3],
      process: 'binlogsvr',
      pid: 1,
      seq: 1,
      kind: 'election',
      what: `node 2 was elected master ${MARKUP}`,
      facts: { epoch: 7 },
    },
    {
      at: Date.now() - 1_000_000,
      node: 1,
      nodes: [1],
      process: 'agent',
      pid: 1,
      seq: 2,
      kind: 'mysqld',
      what: 'mysqld is gone',
      facts: { how: 'signal SIGKILL' },
    },
  ],
} as never;

describe.skipIf(CHROMIUM === null)(`the status page${CHROMIUM === null ? ' (no chromium)' : ''}`, () => {
  let browser: Browser;
  let server: HttpServer;
  let url = '';
  const asked: number[] = [];
  beforeAll(async () => {
    const routes = routesOf(
      monitor,
      'http',
      {
        token: TOKEN,
        switchOver: async (to) => {
          asked.push(to);
          return { result: 'done', to: 1, epoch: 8, reason: '' };
        },
      },
      [READ_TOKEN],
    );
    const listen = { host: '127.0.0.1', port: 0, tls: null, log: silentLogger };
    server = new HttpServer({ ...listen, answer: (question) => answer(routes, question) });
    url = `http://127.0.0.1:${await server.listen()}/`;
    browser = await launchChromium();
  });
  afterAll(async () => {
    await browser?.close();
    await server?.close();
  });
  beforeEach(() => {
    asked.length = 0;
    status = HEALTHY;
  });

  /** `faults` collects the errors in the browser's console, and any request to another server. */
  async function open(options: Parameters<Browser['newPage']>[0] = {}): Promise<{ page: Page; faults: string[] }> {
    const page = await browser.newPage({ httpCredentials: { username: 'dba', password: READ_TOKEN }, ...options });
    const faults: string[] = [];
    page.on('console', (message) => message.type() === 'error' && faults.push(message.text()));
    page.on('pageerror', (error) => faults.push(error.message));
    page.on('request', (request) => request.url().startsWith(url) || faults.push(`asked ${request.url()}`));
    await page.goto(url);
    await page.locator('.node').first().waitFor();
    await page.locator('#g-lag canvas').waitFor();
    await page.getByText('node 2 was elected').waitFor();
    return { page, faults };
  }

  async function shoot(page: Page, name: string): Promise<void> {
    const dir = process.env['PHXSQL_SCREENSHOTS'];
    if (dir === undefined) return;
    mkdirSync(dir, { recursive: true });
    await page.screenshot({ path: join(dir, `${name}.png`), fullPage: true });
  }

  const STATES = [
    ['healthy', HEALTHY, 'rgb(23, 105, 58)', /^The cluster is healthy: node 2 is the master/, /^$/],
    ['degraded', DEGRADED, 'rgb(246, 194, 68)', /node 3 is out of service/, /logs --node 3 --config \/etc\/phxsql/],
    ['no-majority', NO_MAJORITY, 'rgb(179, 38, 30)', /^Writes are stopped: only 1 of 3/, /nodes 2 and 3/],
  ] as const;

  test.each([
    ['light', { colorScheme: 'light' as const, ...DESKTOP }],
    ['phone', { colorScheme: 'dark' as const, ...PHONE }],
  ])('follows the cluster with a coloured verdict and what to do: %s', async (name, options) => {
    const { page, faults } = await open(options);
    for (const [state, next, colour, verdict, advice] of STATES) {
      status = next;
      await page.locator('#headline', { hasText: verdict }).waitFor();
      await shoot(page, `${state}-${name}`);
      expect(await page.title()).toContain(await page.locator('#headline').innerText());
      expect(await page.evaluate("getComputedStyle(document.querySelector('#verdict')).backgroundColor")).toBe(colour);
      expect(await page.locator('#next').innerText()).toMatch(advice);
      expect(await page.locator('body').innerText()).not.toMatch(
        /epoch|propose|slave|ECONNREFUSED|undefined|null|NaN|`/,
      );
      // Nothing is out of view, and nothing scrolls sideways.
      const tooWide = await page.evaluate(`[...document.querySelectorAll('body, section, .node, .reason, canvas')]
        .filter((each) => each.getBoundingClientRect().right > ${options.viewport.width} || each.scrollWidth > each.clientWidth)
        .map((each) => each.outerHTML)`);
      expect(tooWide).toEqual([]);
    }
    expect(faults).toEqual([]);
    await page.close();
  });

  test('shows the host, versions and lag of each node, lists the problems, and reads no text as markup', async () => {
    status = DEGRADED;
    const { page } = await open();
    const card = await page.getByRole('article', { name: 'Node 1: replica' }).innerText();
    for (const part of ['db1.example.com', 'MySQL 9.7.4', 'PhxSQL 0.1.0', '1 min 18 s (3 transactions)', '54323']) {
      expect(card).toContain(part);
    }
    expect(await page.locator('#master').getByRole('article', { name: 'Node 2: master' }).count()).toBe(1);
    expect(await page.locator('#master .reason').count()).toBe(0);
    expect(await page.locator('#facts').innerText()).toContain('mysqld of node 1 ended');
    expect(await page.locator('#problems').innerText()).toMatch(/Node 1 lags 1 min 18 s[\s\S]*no primary key/);
    expect(await page.locator('img').count()).toBe(0);
    expect(await page.getByText('onerror').count()).toBe(3);
    await page.close();
  });

  test('shows the consumers once there are any', async () => {
    const { page, faults } = await open();
    expect(await page.locator('#consumers').isVisible()).toBe(false);
    const where = { node: 1, user: 'tool', address: '10.0.0.9', serverId: 7, file: '7-binlog.000002', position: 412 };
    const lag = { lagTransactions: 3, lagBytes: 900, lagMs: 2500 };
    status = { ...HEALTHY, consumers: [{ ...where, ...lag, connectedMs: 1, gtidSet: `${UUID}:1-100` }] };
    await page.getByRole('row', { name: 'tool 1 10.0.0.9 7-binlog.000002:412 2.5 s (3 transactions)' }).waitFor();
    expect(faults).toEqual([]);
    await page.close();
  });

  test('the graphs show the clock time and the values under the pointer', async () => {
    const { page } = await open({ ...DESKTOP, timezoneId: 'UTC' });
    const legend = (id: string) => page.locator(`#${id} .u-value`).allInnerTexts();
    const points = new Map(HISTORY.map((point) => [new Date(point.at).toISOString().slice(11, 19), point]));
    const [newest = ''] = await legend('g-tps');
    expect(points.get(newest)).toBe(HISTORY.at(-1));
    await page.locator('#g-tps .u-over').hover({ position: { x: 30, y: 30 } });
    const [time = '', rate = ''] = await eventually('the legend to follow the pointer', async () => {
      const values = await legend('g-tps');
      return values[0] === newest ? null : values;
    });
    const point = points.get(time)!;
    expect(rate.replace(',', '')).toBe(point.tps!.toFixed(0));
    const lagOf = (id: string): string => `${point.lag[id]!.toFixed(0)} ms`;
    expect(await legend('g-lag')).toEqual([time, lagOf('1'), '0 ms', lagOf('3')]);
    await page.close();
  });

  test('the displayed lease counts down between two answers of the node', async () => {
    const { page } = await open();
    const lease = async () => Number(/([\d.]+) s left/.exec(await page.locator('#facts').innerText())?.[1]);
    await eventually('it to run down', async () => (await lease()) < 2.5);
    await page.close();
  });

  test("It shows a pause, and what the master's mysqld is doing.", async () => {
    const activity = [
      { text: '2 threads are running on 4 cores', remedy: '' },
      { text: '3 sessions have waited for row locks', remedy: 'Let session 7 commit, or kill it.' },
    ];
    status = { ...HEALTHY, activity, pause: { since: '2026-01-31T14:00:00.000Z', until: null, by: 'dba@db1' } };
    const { page, faults } = await open();
    expect(await page.locator('#problems').innerText()).toContain('Automatic failover is paused (by dba@db1 at');
    expect(await page.locator('#activity li').count()).toBe(2);
    expect(await page.locator('#activity b').innerText()).toBe('3 sessions have waited for row locks.');
    expect(faults).toEqual([]);
    await page.close();
  });

  test('everything has a name for a screen reader', async () => {
    const { page } = await open();
    const unnamed = await page.evaluate(`[...document.querySelectorAll('canvas, input, select, button, section')]
      .filter((each) => !(each.getAttribute('aria-label') || each.getAttribute('aria-labelledby') || each.labels?.length || each.textContent.trim()))
      .map((each) => each.outerHTML)`);
    expect(unnamed).toEqual([]);
    expect(await page.getByRole('img', { name: /Transactions per second: at most 1,100/ }).count()).toBe(1);
    await page.close();
  });

  test('switches over with the switchover token, and only with it', async () => {
    const { page } = await open();
    const attempt = async (token: string) => {
      await page.getByLabel('Switchover token').fill(token);
      await page.getByLabel('New master').selectOption('1');
      await page.getByRole('button', { name: 'Switch over' }).click();
      return eventually('an outcome', async () => {
        const text = await page.locator('#outcome').innerText();
        return text.startsWith('Switching') ? null : text;
      });
    };
    expect(await attempt(READ_TOKEN)).toBe('The switchover failed. The switchover token is missing or wrong.');
    expect(asked).toEqual([]);
    expect(await attempt(TOKEN)).toBe('Node 1 is now the master.');
    expect(asked).toEqual([1]);
    await page.close();
  });

  test('stops calling the cluster healthy when its node does not answer, and links to the other nodes', async () => {
    const { page } = await open(DESKTOP);
    await page.route('**/page-data', (route) => route.abort());
    await page.getByText('Node 1 does not answer, so the state of the cluster is unknown.').waitFor();
    await shoot(page, 'no-answer');
    expect(await page.title()).not.toContain('healthy');
    expect(await page.getByRole('link', { name: 'node 2' }).getAttribute('href')).toBe('http://db2.example.com:18080/');
    await page.close();
  });
});
