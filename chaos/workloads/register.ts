import { StepFailed } from '../target/link.ts';
import { type Asked, Client, DATABASE, linearizable, type Stage, type Workload, writerPort } from './workload.ts';

const KEYS = 5;
const OPERATIONS_PER_KEY = 300;

/** Reads, writes and compares-and-sets single rows through the read-write and statement-aware ports, in one statement. */
export class RegisterWorkload implements Workload {
  readonly name = 'register';
  readonly ports = ['rw', 'third'] as const;
  readonly tables = ['CREATE TABLE registers (k INT PRIMARY KEY, v BIGINT NOT NULL)'];
  readonly #count: number;
  #operations = 0;
  #value = 0;
  /** The newest value of each key that any client has seen. A `cas` expects it, so that it has a chance to succeed. */
  readonly #seen = new Map<number, number>();

  constructor(clients: number) {
    this.#count = clients;
  }

  clients(stage: Stage): readonly Promise<void>[] {
    return Array.from({ length: this.#count }, (_, i) => {
      const client = new Client(stage, this.name, writerPort(stage, i), i);
      return client.run(() => this.#next(stage, client));
    });
  }

  #next(stage: Stage, { random }: Client): Asked {
    this.#operations += 1;
    const key = Math.floor(this.#operations / (KEYS * OPERATIONS_PER_KEY)) * KEYS + random.below(KEYS);
    const kind = random.below(4);
    if (kind <= 1) {
      return {
        f: 'read',
        value: [key, null],
        work: async (link) => {
          const sql = linearizable(stage, 'SELECT v FROM registers WHERE k = ?');
          const rows = await link.query<{ v: number }[]>(sql, [key], 'none');
          const value = rows[0]?.v ?? null;
          if (value !== null) this.#seen.set(key, value);
          return [key, value];
        },
      };
    }
    this.#value += 1;
    const value = this.#value;
    const from = this.#seen.get(key);
    if (kind === 2 || from === undefined) {
      return {
        f: 'write',
        value: [key, value],
        work: async (link) => {
          const sql = 'INSERT INTO registers (k, v) VALUES (?, ?) ON DUPLICATE KEY UPDATE v = ?';
          await link.query(sql, [key, value, value], 'commit');
          this.#seen.set(key, value);
          return [key, value];
        },
      };
    }
    return {
      f: 'cas',
      value: [key, from, value],
      work: async (link) => {
        const sql = `UPDATE ${DATABASE}.registers SET v = ? WHERE k = ? AND v = ?`;
        const { affectedRows } = await link.query<{ affectedRows: number }>(sql, [value, key, from], 'commit');
        if (affectedRows === 0) throw new StepFailed('fail', 'it has another value');
        this.#seen.set(key, value);
        return [key, from, value];
      },
    };
  }
}
