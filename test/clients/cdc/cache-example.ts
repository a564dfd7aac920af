/** Runs examples/redis-cache against a real Redis, with an application that writes and reads all the time. */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import type { ConnectionOptions, Pool } from 'mysql2/promise';
import { createClient, type RedisClientType } from 'redis';
import { CacheStore } from '../../../examples/redis-cache/cache-store.ts';
import { runInvalidator } from '../../../examples/redis-cache/invalidator.ts';
import { getProduct, type Product } from '../../../examples/redis-cache/products.ts';
import { createPool } from '../../support/mysql-client.ts';
import { eventually } from '../../support/wait.ts';

export type CachePorts = Readonly<{ rw: ConnectionOptions; ro: ConnectionOptions; dump: readonly ConnectionOptions[] }>;

export class CacheExample implements AsyncDisposable {
  readonly redis: RedisClientType;
  readonly store: CacheStore;
  readonly writes: Pool;
  readonly reads: Pool;
  readonly errors: string[] = [];
  /** The product that the application is changing. It never returns to an earlier one, so a stale entry would stay. */
  newestId = 1;
  readonly #server: ChildProcess;
  readonly #ports: CachePorts;
  #stopInvalidator = async (): Promise<void> => {};
  #application: Promise<unknown> = Promise.resolve();
  #applicationRuns = false;

  private constructor(server: ChildProcess, path: string, ports: CachePorts) {
    this.#server = server;
    this.#ports = ports;
    this.redis = createClient({ socket: { path, tls: false } });
    this.store = new CacheStore(this.redis);
    this.writes = createPool(ports.rw);
    this.reads = createPool(ports.ro);
  }

  static async start(dir: string, ports: CachePorts): Promise<CacheExample> {
    const socket = join(dir, 'redis.sock');
    const args = ['--port', '0', '--unixsocket', socket, '--save', ''];
    const server = spawn('redis-server', args, { cwd: dir, stdio: 'ignore' });
    await once(server, 'spawn');
    await eventually('the socket of Redis', () => existsSync(socket));
    const example = new CacheExample(server, socket, ports);
    await example.redis.connect();
    example.startInvalidator();
    return example;
  }

  startInvalidator(): void {
    const stop = new AbortController();
    const running = runInvalidator({
      store: this.store,
      pool: this.reads,
      dumpPorts: this.#ports.dump,
      signal: stop.signal,
      onError: (error) => this.errors.push(String(error)),
    });
    this.#stopInvalidator = () => {
      stop.abort();
      return running;
    };
  }

  stopInvalidator(): Promise<void> {
    return this.#stopInvalidator();
  }

  get(id: number): Promise<Product | null> {
    return getProduct(this.store, this.reads, id);
  }

  /** Reads race with writes to the same products. Both fail during a failover, and go on. */
  startApplication(): void {
    const repeat = async (step: () => Promise<unknown>): Promise<void> => {
      while (this.#applicationRuns) {
        await step().catch(() => {});
        await pause(10);
      }
    };
    this.#applicationRuns = true;
    this.#application = Promise.all([
      repeat(() => this.#changeProduct(++this.newestId)),
      repeat(() => this.get(this.newestId)),
      repeat(() => this.get(this.newestId - 1)),
    ]);
  }

  async #changeProduct(id: number): Promise<void> {
    await this.writes.query("INSERT INTO shop.products VALUES (?, 'new', 1)", [id]);
    await this.writes.query('UPDATE shop.products SET price = price + 1 WHERE id IN (?, ?)', [id, id - 1]);
    if (id % 5 === 0) await this.writes.query('DELETE FROM shop.products WHERE id = ?', [id - 1]);
  }

  async stopApplication(): Promise<void> {
    this.#applicationRuns = false;
    await this.#application;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all([this.stopApplication(), this.stopInvalidator()]);
    await Promise.allSettled([this.writes.end(), this.reads.end()]);
    this.redis.destroy();
    this.#server.kill('SIGKILL');
  }
}
