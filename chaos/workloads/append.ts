import type { Step } from '../checkers/append/transactions.ts';
import type { Link } from '../target/link.ts';
import type { PortKind } from '../target/target.ts';
import { type Asked, Client, type Stage, transaction, type Workload, writerPort } from './workload.ts';

// This workload appends to lists and reads them in transactions, to test the isolation levels.

/** How many keys are in use at once. After a number of appends new keys are taken, so that lists stay short. */
const KEYS = 8;
const APPENDS_PER_KEY = 48;
const STEPS_MAX = 4;
const KEYS_PER_LAST_READ = 100;

/**
 * Runs transactions of one to four appends and reads. `append` uses SERIALIZABLE, where reads take locks. `append-rr`
 * uses REPEATABLE READ, where they see the transaction's snapshot. There are also readers on the read-only ports, and
 * everything is read once more at the end.
 */
export class AppendWorkload implements Workload {
  readonly name: 'append' | 'append-rr';
  readonly ports = ['rw', 'third', 'ro'] as const;
  readonly tables: readonly string[];
  readonly #writers: number;
  readonly #isolation: string;
  readonly #table: string;
  #element = 0;
  #appends = 0;

  constructor(name: 'append' | 'append-rr', writers: number) {
    this.name = name;
    this.#writers = writers;
    this.#table = name === 'append' ? 'append_s' : 'append_r';
    this.#isolation = name === 'append' ? 'SERIALIZABLE' : 'REPEATABLE READ';
    this.tables = [`CREATE TABLE ${this.#table} (k INT PRIMARY KEY, v TEXT NOT NULL)`];
  }

  clients(stage: Stage): readonly Promise<void>[] {
    const writers = Array.from({ length: this.#writers }, (_, i) => {
      const client = this.#client(stage, writerPort(stage, i), i);
      return client.run(() => this.#next(client, 2));
    });
    const reader = this.#client(stage, 'ro', 0);
    return [...writers, reader.run(() => this.#next(reader, 0), 3)];
  }

  async finish(stage: Stage): Promise<void> {
    const client = this.#client(stage, 'rw', 0);
    const last = this.#firstKey() + KEYS;
    for (let key = 0; key < last; key += KEYS_PER_LAST_READ) {
      const keys = Array.from({ length: Math.min(KEYS_PER_LAST_READ, last - key) }, (_, i) => key + i);
      const value = keys.map((each) => ['r', each, null]);
      const asked: Asked = {
        f: 'txn',
        value,
        work: async (link) => {
          const rows = await link.query<{ k: number; v: string }[]>(
            `SELECT k, v FROM ${this.#table} WHERE k BETWEEN ? AND ?`,
            [key, keys.at(-1)],
            'none',
          );
          const lists = new Map(rows.map(({ k, v }) => [k, listOf(v)]));
          return keys.map((each) => ['r', each, lists.get(each) ?? []]);
        },
      };
      await client.insist(asked);
    }
    client.link.drop();
  }

  #client(stage: Stage, kind: PortKind, i: number): Client {
    const begin = [
      `SET SESSION TRANSACTION ISOLATION LEVEL ${kind === 'ro' ? 'REPEATABLE READ' : this.#isolation}`,
      'SET SESSION innodb_lock_wait_timeout = 5',
    ];
    return new Client(stage, this.name, kind, i, begin);
  }

  #firstKey(): number {
    return Math.floor(this.#appends / (KEYS * APPENDS_PER_KEY)) * KEYS;
  }

  /** On average, `appends` out of four steps are appends. */
  #next(client: Client, appends: number): Asked {
    const first = this.#firstKey();
    const steps = Array.from({ length: 1 + client.random.below(STEPS_MAX) }, (): Step => {
      const key = first + client.random.below(KEYS);
      if (!client.random.chance(appends, 4)) return ['r', key, null];
      this.#element += 1;
      this.#appends += 1;
      return ['append', key, this.#element];
    });
    return {
      f: 'txn',
      value: steps,
      work: (link) => transaction(link, () => this.#perform(link, steps)),
    };
  }

  async #perform(link: Link, steps: readonly Step[]): Promise<Step[]> {
    const answers: Step[] = [];
    for (const step of steps) {
      const [f, key, what] = step;
      if (f === 'append') {
        const sql = `INSERT INTO ${this.#table} (k, v) VALUES (?, ?) ON DUPLICATE KEY UPDATE v = CONCAT(v, ' ', ?)`;
        await link.query(sql, [key, String(what), String(what)], 'none');
        answers.push(step);
      } else {
        const rows = await link.query<{ v: string }[]>(`SELECT v FROM ${this.#table} WHERE k = ?`, [key], 'none');
        answers.push(['r', key, rows[0] === undefined ? [] : listOf(rows[0].v)]);
      }
    }
    return answers;
  }
}

const listOf = (text: string): number[] => text.split(' ').map(Number);
