import { type Asked, Client, type Stage, type Workload } from './workload.ts';

// This workload tests that the reads that the statement-aware port sends to replicas see the writes of other connections.

/** Asking for a variable would send the read to the master, so the hint is needed. */
const READ = '/*phxsql:slave*/ SELECT MAX(n) AS n, @@GLOBAL.super_read_only AS replica FROM visibility WHERE k = ?';
const WRITE = 'INSERT INTO visibility VALUES (?, ?) ON DUPLICATE KEY UPDATE n = GREATEST(n, ?)';

/**
 * Acts like an application with connection pools. Each node has a writer that raises a counter through its
 * statement-aware port. Right after each write, the counter is read on two other connections, at this node and at the
 * next one. Each node also has a reader that reads while writes are in flight.
 */
export class VisibilityWorkload implements Workload {
  readonly name = 'visibility';
  readonly ports = ['third'] as const;
  readonly tables = ['CREATE TABLE visibility (k INT PRIMARY KEY, n INT NOT NULL)'];

  clients(stage: Stage): readonly Promise<void>[] {
    const { length: nodes } = stage.target.endpoints('third');
    return Array.from({ length: nodes }, (_, key) => {
      const reader = new Client(stage, this.name, 'third', key);
      return [this.#writeAndRead(stage, key), reader.run(() => this.#read(reader.random.below(nodes)), 2)];
    }).flat();
  }

  async #writeAndRead(stage: Stage, key: number): Promise<void> {
    const writer = new Client(stage, this.name, 'third', key);
    const readers = [key, key + 1].map((node) => new Client(stage, this.name, 'third', node));
    for (let n = 1; !stage.stopped(); n += 1) {
      await writer.ask(this.#write(key, n));
      await Promise.all(readers.map((reader) => reader.ask(this.#read(key))));
      await writer.rest(4);
    }
    for (const client of [writer, ...readers]) client.link.drop();
  }

  /** A write that arrives late, after its client has given up, does not undo a later one. */
  #write(key: number, n: number): Asked {
    return {
      f: 'write',
      value: [key, n],
      work: (link) => link.query(WRITE, [key, n, n], 'commit').then(() => [key, n]),
    };
  }

  #read(key: number): Asked {
    return {
      f: 'read',
      value: [key, null],
      work: async (link) => {
        const [row] = await link.query<{ n: number | null; replica: number }[]>(READ, [key], 'none');
        return [key, row?.n ?? 0, Number(row?.replica) === 1 ? 'replica' : 'master'];
      },
    };
  }
}
