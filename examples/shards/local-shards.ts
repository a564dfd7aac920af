// Runs clusters and the engine on this machine, with the commands that a user would type.

import { randomBytes } from 'node:crypto';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { runCommand } from '../../base/system/run-command.ts';
import { systemClock } from '../../base/system/system-clock.ts';
import { sourceOf } from '../../cli/status-source.ts';
import type { ClusterStatus } from '../../observe/status/status.ts';
import { StatusCollector } from '../../observe/status/status-collector.ts';
import { type Engine, installEngine, startEngine } from './engine.ts';
import { until, WAIT_MS } from './poll.ts';
import { DATABASE, type Placement, ROWS, shardsToml, TABLES } from './shop.ts';
import { type Login, sql } from './sql.ts';

const PHXSQL = process.env['PHXSQL_TEST_PROGRAM'] ?? join(import.meta.dirname, '../../bin/phxsql.js');
const ENGINE_PORT = 3307;
/** The ports of one cluster are this far above those of the one before. */
const CLUSTER_STEP = 100;
const STATUS_MS = 5000;

export async function phxsql(...args: readonly string[]): Promise<string> {
  const { code, stdout, stderr } = await runCommand([process.execPath, PHXSQL, ...args]);
  if (code !== 0) throw new Error(`phxsql ${args.join(' ')} failed:\n${stderr}${stdout}`);
  return stdout;
}

/** All data is in a temporary directory, which is removed at the end. */
export class LocalShards implements AsyncDisposable {
  readonly home = mkdtempSync(join(tmpdir(), 'phxsql-shards-'));
  readonly file = join(this.home, 'shards.toml');
  /** The shards that the engine was last started with. */
  shards: readonly Placement[];
  /** The login for the engine. The same account exists on each shard. */
  readonly login: Login;
  readonly #portOffset: number;
  /** The starts of the clusters by directory. They are awaited before the clusters are destroyed. */
  readonly #starts = new Map<string, Promise<unknown>>();
  #engine: Promise<Engine> | null = null;

  constructor(names: readonly string[], portOffset: number) {
    this.#portOffset = portOffset;
    this.shards = names.map((name, i) => ({ name, dir: join(this.home, name), modulus: names.length, remainder: i }));
    const password = randomBytes(12).toString('hex');
    this.login = { port: ENGINE_PORT + portOffset, user: DATABASE, password, database: DATABASE };
  }

  /** Starts the clusters and the engine, and fills the tables through the engine. */
  async start(options: Readonly<{ optimise?: boolean }> = {}): Promise<Engine> {
    await installEngine();
    writeFileSync(join(this.home, 'settings.toml'), '[replication]\nlog_replica_updates = true\n');
    writeFileSync(join(this.home, 'shop.password'), this.login.password, { mode: 0o600 });
    await Promise.all(this.shards.map((shard, i) => this.#startShard(shard, i)));
    const engine = await this.restartEngine(this.shards, options.optimise);
    await sql(this.login, ...TABLES, 'BEGIN', ...ROWS, 'COMMIT');
    await this.caughtUp();
    return engine;
  }

  /** Returns the flag that gives cluster number `index` its own ports. */
  portFlag(index: number): readonly string[] {
    return ['--port-offset', String(this.#portOffset + index * CLUSTER_STEP)];
  }

  /** Starts a cluster that is destroyed at the end. */
  async startCluster(dir: string, ...flags: readonly string[]): Promise<void> {
    const started = phxsql('cluster', 'start', '--detach', '--dir', dir, ...flags);
    this.#starts.set(dir, started);
    await started;
  }

  async #startShard(shard: Placement, index: number): Promise<void> {
    await this.startCluster(shard.dir, ...this.portFlag(index), '--settings', join(this.home, 'settings.toml'));
    await sql(
      await this.root(shard),
      `CREATE DATABASE ${DATABASE}`,
      `CREATE USER ${DATABASE} IDENTIFIED BY '${this.login.password}'`,
      `GRANT ALL ON ${DATABASE}.* TO ${DATABASE}`,
      `GRANT XA_RECOVER_ADMIN ON *.* TO ${DATABASE}`,
    );
    await this.caughtUp([shard]);
  }

  /** Writes the engine's configuration for `shards`, and starts the engine in place of one that runs. */
  async restartEngine(shards: readonly Placement[], optimise = false): Promise<Engine> {
    await this.stopEngine();
    this.shards = shards;
    writeFileSync(this.file, shardsToml(shards));
    const home = join(this.home, 'engine');
    await phxsql('shards', 'config', this.file, '--out', join(home, 'conf'), '--engine-name', 'example');
    this.#engine = startEngine(await installEngine(), home, this.login, optimise);
    return await this.#engine;
  }

  async stopEngine(): Promise<void> {
    const engine = await this.#engine?.catch(() => null);
    await engine?.kill();
    this.#engine = null;
  }

  async status({ dir }: Placement): Promise<ClusterStatus> {
    const collector = new StatusCollector(sourceOf({ dir }), systemClock);
    return await collector.collect(STATUS_MS).finally(() => collector.close());
  }

  /** Returns root's login on the read-write port of a shard, without the engine. */
  async root(shard: Placement): Promise<Login> {
    let port = 0;
    await until(`shard ${shard.name} has a master`, WAIT_MS, async () => {
      const { nodes, master } = await this.status(shard);
      port = nodes.find(({ id }) => id === master)?.rw.port ?? 0;
      return port !== 0;
    });
    return { port, user: 'root', password: readFileSync(join(shard.dir, 'root.password'), 'utf8').trim() };
  }

  /** The engine reads from replicas, so a check waits until they have all that was written. */
  async caughtUp(shards = this.shards): Promise<void> {
    for (const shard of shards) {
      await until(`all nodes of shard ${shard.name} have caught up`, WAIT_MS, async () => {
        const { master, gtid, nodes } = await this.status(shard);
        return master !== null && nodes.every(({ serving, gtidExecuted }) => serving && gtidExecuted === gtid);
      });
    }
  }

  /** With PHXSQL_TEST_KEEP=1 the clusters are only stopped, so that their logs can be read. */
  async [Symbol.asyncDispose](): Promise<void> {
    const keep = Boolean(process.env['PHXSQL_TEST_KEEP']);
    await this.stopEngine();
    await Promise.allSettled(this.#starts.values());
    const end = keep ? ['stop'] : ['destroy', '--yes'];
    await Promise.all([...this.#starts.keys()].map((dir) => phxsql('cluster', ...end, '--dir', dir)));
    if (keep) console.error(`kept ${this.home}`);
    else rmSync(this.home, { recursive: true, force: true });
  }
}
