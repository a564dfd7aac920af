import type { PortKind } from '../target/target.ts';
import { type Asked, Client, type Stage, type Workload } from './workload.ts';

// This workload tests that a connection reads its own writes and never goes back to older data.

/** The statement-aware port would send a read of a variable to the master, so the hint is needed. */
const READ = '/*phxsql:slave*/ SELECT MAX(n) AS n, @@GLOBAL.super_read_only AS slave FROM sessions WHERE k = ?';

/**
 * Keeps one counter for each writer, and reads it over and over on long-lived connections. The writer itself reads
 * through the read-write or statement-aware port, and other clients read through the read-only ports.
 */
export class SessionWorkload implements Workload {
  readonly name = 'session';
  readonly ports = ['third', 'rw', 'ro'] as const;
  readonly tables = ['CREATE TABLE sessions (k INT PRIMARY KEY, n INT NOT NULL)'];
  readonly #writers: number;
  readonly #readers: number;

  constructor(writers: number, readers: number) {
    this.#writers = writers;
    this.#readers = readers;
  }

  clients(stage: Stage): readonly Promise<void>[] {
    const third = stage.target.endpoints('third').length > 0;
    const kinds: readonly PortKind[] = third ? ['third', 'rw'] : ['rw'];
    const writers = Array.from({ length: this.#writers }, (_, key) => {
      const client = new Client(stage, this.name, kinds[key % kinds.length] ?? 'rw', key);
      let n = 0;
      return client.run(() => {
        if (!client.random.chance(1, 3)) return this.#read(client.random.chance(2, 3) ? key : this.#anyKey(client));
        n += 1;
        return this.#write(key, n);
      }, 2);
    });
    const readers = Array.from({ length: this.#readers }, (_, i) => {
      const client = new Client(stage, this.name, 'ro', i);
      return client.run(() => this.#read(this.#anyKey(client)), 2);
    });
    return [...writers, ...readers];
  }

  #anyKey({ random }: Client): number {
    return random.below(this.#writers);
  }

  /** A write that arrives late, after its client has given up, does not undo a later one. */
  #write(key: number, n: number): Asked {
    return {
      f: 'write',
      value: [key, n],
      work: async (link) => {
        const sql = 'INSERT INTO sessions VALUES (?, ?) ON DUPLICATE KEY UPDATE n = GREATEST(n, ?)';
        await link.query(sql, [key, n, n], 'commit');
        return [key, n];
      },
    };
  }

  #read(key: number): Asked {
    return {
      f: 'read',
      value: [key, null],
      work: async (link) => {
        const [row] = await link.query<{ n: number | null; slave: number }[]>(READ, [key], 'none');
        return [key, row?.n ?? 0, Number(row?.slave) === 1 ? 'slave' : 'master'];
      },
    };
  }
}
