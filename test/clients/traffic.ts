/** Sends requests from each library through both writable ports of every node, with and without TLS. */
import { setTimeout as pause } from 'node:timers/promises';
import type { NodeState } from '../../observe/status/status.ts';
import { eventually } from '../support/wait.ts';
import { type Answer, Application } from './application.ts';
import type { PoolLibrary } from './install.ts';

const ENV = {
  DB_NAME: 'pools',
  DB_PASSWORD: 'pool password',
  INSERT: 'INSERT INTO orders (request) VALUES (?)',
  UPDATE: 'UPDATE orders SET payments = payments + 1 WHERE id = LAST_INSERT_ID() AND request = ?',
  // It takes long enough to be running on a replica when that is promoted or stopped.
  SELECT: '/*phxsql:slave*/ SELECT SLEEP(0.05) FROM orders WHERE request = ?',
};

/** `request` is not unique, so that a write which runs twice shows. */
export const SETUP_SQL = `CREATE DATABASE pools;
  CREATE TABLE pools.orders (id INT AUTO_INCREMENT PRIMARY KEY, request INT, payments INT DEFAULT 0, KEY (request));
  CREATE USER plain IDENTIFIED BY '${ENV.DB_PASSWORD}';
  CREATE USER 'tls' IDENTIFIED BY '${ENV.DB_PASSWORD}' REQUIRE SSL;
  GRANT ALL ON pools.* TO plain, 'tls'`;

/** The pauses lie on both sides of 500 ms, after which HikariCP tests a connection before it lends it. */
const PAUSE_MS_MAX = 2000;
/** A pool that the test waits for pauses no longer than this. */
const SHORT_PAUSE_MS = 200;

type PoolName = Readonly<{ library: string; node: number; port: 'rw' | 'split'; user: 'plain' | 'tls' }>;
type Pool = Readonly<{ name: PoolName; application: Application; portNumber: number }>;
export type Request = PoolName & Answer & Readonly<{ id: number; action: 'write' | 'read'; at: string; ms: number }>;

export class Traffic implements Disposable {
  readonly #pools: Pool[] = [];
  #lastId = 0;

  async add({ name: library, install, servesOneRequest }: PoolLibrary, nodes: readonly NodeState[]): Promise<void> {
    const command = await install();
    const shared = servesOneRequest ? null : new Application(command, ENV);
    for (const node of nodes) {
      for (const port of ['rw', 'split'] as const) {
        for (const user of ['plain', 'tls'] as const) {
          const application = shared ?? new Application(command, ENV);
          this.#pools.push({ name: { library, node: node.id, port, user }, application, portNumber: node[port]!.port });
        }
      }
    }
  }

  /**
   * Sends requests while `work` runs, and returns them all. `work` may call `everyPoolWorks`, which resolves once each
   * pool has committed a transaction that began after the call. That also happens before and after `work`.
   */
  async during(work: (everyPoolWorks: () => Promise<void>) => Promise<unknown>): Promise<readonly Request[]> {
    const requests: Request[] = [];
    const newest = new Map<Pool, Request>();
    let running = true;
    let since = this.#lastId;
    const works = (pool: Pool): boolean => {
      const last = newest.get(pool);
      return last?.result === 'ok' && last.id > since;
    };
    const sending = this.#pools.map(async (pool) => {
      while (running) {
        const write = await send(pool, ++this.#lastId, 'write');
        requests.push(write);
        newest.set(pool, write);
        if (write.result === 'ok' && write.port === 'split') requests.push(await send(pool, write.id, 'read'));
        const pauseEnd = Date.now() + Math.random() * PAUSE_MS_MAX;
        do await pause(Math.random() * SHORT_PAUSE_MS);
        while (running && works(pool) && Date.now() < pauseEnd);
      }
    });
    const everyPoolWorks = async (): Promise<void> => {
      since = this.#lastId;
      await eventually('a commit from every pool', () => {
        for (const pool of this.#pools) {
          if (!works(pool)) throw new Error(JSON.stringify(newest.get(pool) ?? pool.name));
        }
        return true;
      });
    };
    const working = everyPoolWorks()
      .then(() => work(everyPoolWorks))
      .then(everyPoolWorks)
      .finally(() => (running = false));
    await Promise.all([working, ...sending]);
    return requests;
  }

  [Symbol.dispose](): void {
    for (const { application } of this.#pools) application[Symbol.dispose]();
  }
}

async function send({ name, application, portNumber }: Pool, id: number, action: Request['action']): Promise<Request> {
  const began = Date.now();
  const answer = await application.request(id, action, portNumber, name.user);
  return { ...name, id, action, at: new Date(began).toISOString(), ms: Date.now() - began, ...answer };
}
