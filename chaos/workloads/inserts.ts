import { toRanges } from '../checkers/ranges.ts';
import {
  type Asked,
  askEveryNode,
  Client,
  linearizable,
  readersOf,
  type Stage,
  transaction,
  type Workload,
  writerPort,
} from './workload.ts';

// This workload inserts numbered rows, to test that no acknowledged write is lost.

/** How many rows a read looks back from the newest one that its client knows. */
const LOOK_BACK = 50;

/**
 * Inserts numbered rows with one INSERT each, of which every other one is in an explicit transaction. It reads them
 * through every kind of port, and at the end from every mysqld.
 */
export class InsertsWorkload implements Workload {
  readonly name = 'inserts';
  readonly ports = ['rw', 'third', 'ro', 'node'] as const;
  readonly tables = ['CREATE TABLE inserts (client INT, n INT, pad VARCHAR(100), PRIMARY KEY (client, n))'];
  readonly #count: number;
  readonly #newest: number[];

  constructor(clients: number) {
    this.#count = clients;
    this.#newest = Array<number>(clients).fill(0);
  }

  clients(stage: Stage): readonly Promise<void>[] {
    const writers = Array.from({ length: this.#count }, (_, i) => {
      const client = new Client(stage, this.name, writerPort(stage, i), i);
      let n = 0;
      return client.run(() => {
        n += 1;
        return this.#insert(i, n);
      });
    });
    const readers = readersOf(stage, this.name).map((client) =>
      client.run(() => this.#read(stage, client.random.below(this.#count)), 4),
    );
    return [...writers, ...readers];
  }

  finish(stage: Stage): Promise<void> {
    return askEveryNode(stage, this.name, () => [FINAL]);
  }

  #insert(client: number, n: number): Asked {
    return {
      f: 'insert',
      value: [client, n],
      work: async (link) => {
        const sql = "INSERT INTO inserts VALUES (?, ?, REPEAT('x', 100))";
        if (n % 2 === 1) await link.query(sql, [client, n], 'commit');
        else await transaction(link, () => link.query(sql, [client, n], 'none'));
        this.#newest[client] = Math.max(this.#newest[client] ?? 0, n);
        return [client, n];
      },
    };
  }

  #read(stage: Stage, client: number): Asked {
    const floor = Math.max(0, (this.#newest[client] ?? 0) - LOOK_BACK);
    return {
      f: 'read',
      value: [client, floor],
      work: async (link) => {
        const sql = linearizable(stage, 'SELECT n FROM inserts WHERE client = ? AND n > ? ORDER BY n');
        const rows = await link.query<{ n: number }[]>(sql, [client, floor], 'none');
        return [client, floor, toRanges(rows.map(({ n }) => n))];
      },
    };
  }
}

/** Consecutive numbers have the same distance to their row number (gaps and islands). */
const FINAL: Asked = {
  f: 'final',
  value: null,
  work: async (link) => {
    const rows = await link.query<{ client: number; first: number; last: number }[]>(
      `SELECT client, MIN(n) AS first, MAX(n) AS last FROM
         (SELECT client, n, CAST(n AS SIGNED) - CAST(ROW_NUMBER() OVER (PARTITION BY client ORDER BY n) AS SIGNED) AS island FROM inserts) AS each_row
       GROUP BY client, island ORDER BY client, first`,
      [],
      'none',
    );
    const all: Record<string, [number, number][]> = {};
    for (const { client, first, last } of rows) {
      const ranges = all[client] ?? [];
      all[client] = ranges;
      ranges.push([Number(first), Number(last)]);
    }
    return all;
  },
};
