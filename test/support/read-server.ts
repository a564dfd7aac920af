// A single mysqld with the accounts that a comparison needs, for tests of the comparison's statements.

import type { Connection } from 'mysql2/promise';
import { nodeId } from '../../base/brands.ts';
import type { Subject } from '../../base/check/check-state.ts';
import { type Clock, silentLogger } from '../../base/ports.ts';
import { systemClock } from '../../base/system/system-clock.ts';
import { Comparison, type Step } from '../../compare/comparison.ts';
import { NodeReader } from '../../compare/node-reader.ts';
import type { Snapshot } from '../../compare/snapshot.ts';
import { GtidSet } from '../../mysql/gtid/gtid-set.ts';
import { makeAccounts, missingAccounts } from '../../mysqld/accounts/accounts.ts';
import type { MysqldServer } from '../../mysqld/mysqld-server.ts';
import { createConnection } from './mysql-client.ts';
import { startTestMysqld, type TestMysqld } from './mysqld.ts';

export const SECURITY = { clusterSecret: 's'.repeat(64), tls: null };

export class ReadServer implements AsyncDisposable {
  readonly #node: number;
  readonly #mysqld: TestMysqld;
  readonly #readers: NodeReader[] = [];
  /** It runs without the binlog, because nothing sends acks. */
  readonly admin: Connection;

  private constructor(node: number, mysqld: TestMysqld, admin: Connection) {
    this.#node = node;
    this.#mysqld = mysqld;
    this.admin = admin;
  }

  static async start(node = 1): Promise<ReadServer> {
    const mysqld = await startTestMysqld();
    const admin = await createConnection(mysqld.connectionOptions());
    await admin.query('SET sql_log_bin = 0; SET GLOBAL super_read_only = 0; SET GLOBAL offline_mode = 0');
    const work = async (statements: readonly string[]): Promise<unknown[]> => {
      const results: unknown[] = [];
      for (const statement of statements) results.push((await admin.query(statement))[0]);
      return results;
    };
    const made = {
      admin: { work },
      startup: { partialRevokes: false },
      rootPassword: async () => '',
    } as unknown as MysqldServer;
    await makeAccounts(made, await missingAccounts(made), SECURITY, silentLogger);
    return new ReadServer(node, mysqld, admin);
  }

  get port(): number {
    return this.#mysqld.port;
  }

  /** `port` may be that of a relay. */
  async open(chunkMs = 60_000, port = this.port, node = this.#node, clock: Clock = systemClock): Promise<NodeReader> {
    const address = { id: nodeId(node), host: '127.0.0.1', rw: 0, ro: 0, dump: 0, rpc: 0, http: 0, mysql: port };
    const reader = await NodeReader.open(address, { security: SECURITY, clock, chunkMs });
    this.#readers.push(reader);
    return reader;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const reader of this.#readers) reader.close();
    this.admin.destroy();
    await this.#mysqld[Symbol.asyncDispose]();
  }
}

/** Opens a snapshot on servers that nobody writes to. */
export async function snapshotOf(readers: Snapshot['readers']): Promise<Snapshot> {
  const beganAt = systemClock.now();
  await Promise.all(readers.map((reader) => reader.snapshot()));
  return { epoch: 1, readers, leftOut: new Map(), gtids: GtidSet.EMPTY, beganAt, masterHeldMs: 0 };
}

export type Compared = Readonly<{ comparison: Comparison; chunks: number; aspects: readonly string[] }>;

/** Compares one subject to its end, in new sessions. `aspects` has an entry for each difference. */
export async function compared(
  [master, ...replicas]: readonly [ReadServer, ...ReadServer[]],
  subject: Subject,
): Promise<Compared> {
  const comparison = new Comparison(subject, { clock: systemClock, everyChunk: true, obstaclesMax: 1 });
  const steps: Step[] = [];
  while (!comparison.isDone) {
    const readers = await Promise.all([master.open(), ...replicas.map((server) => server.open())]);
    const snapshot = await snapshotOf(readers);
    do steps.push(await comparison.step(snapshot));
    while (!comparison.isDone && !steps.at(-1)?.needsSnapshot);
    await Promise.all(readers.map((reader) => reader.leave().then(() => reader.close())));
  }
  const chunks = steps.filter(({ rows }) => rows !== undefined).length;
  return { comparison, chunks, aspects: steps.flatMap(({ mismatch }) => mismatch?.aspect ?? []) };
}
