import { FIRST_COLUMN } from '../checkers/schema.ts';
import {
  type Asked,
  askEveryNode,
  Client,
  DATABASE,
  linearizable,
  readersOf,
  type Stage,
  type Workload,
} from './workload.ts';

// This workload runs DDL, to test that all nodes agree on the definitions of tables.

/** How many steps are done to a table before it is dropped and the next one is created. */
const STEPS_PER_TABLE = 12;
const COLUMNS = ['a', 'b', 'c'] as const;
const READ = `SELECT column_name AS name FROM information_schema.columns
  WHERE table_schema = ? AND table_name = ? ORDER BY ordinal_position`;

/** Keeps creating, altering and dropping tables, each from one client, and reads them through every kind of port. */
export class SchemaWorkload implements Workload {
  readonly name = 'schema';
  readonly ports = ['rw', 'third', 'ro', 'node'] as const;
  readonly tables: readonly string[] = [];
  readonly #count: number;
  readonly #current: string[];
  readonly #all = new Set<string>();

  constructor(clients: number) {
    this.#count = clients;
    this.#current = Array.from({ length: clients }, (_, i) => this.#name(i, 0));
  }

  clients(stage: Stage): readonly Promise<void>[] {
    const changers = Array.from({ length: this.#count }, (_, i) => {
      const client = new Client(stage, this.name, 'rw', i);
      let step = 0;
      return client.run(() => {
        step += 1;
        return this.#change(client, i, step);
      }, 10);
    });
    const readers = readersOf(stage, this.name).map((client) =>
      client.run(() => this.#read(stage, 'read', client.random.pick(this.#current)), 5),
    );
    return [...changers, ...readers];
  }

  finish(stage: Stage): Promise<void> {
    return askEveryNode(stage, this.name, () => [...this.#all].map((table) => this.#read(stage, 'final', table)));
  }

  #name(client: number, generation: number): string {
    const name = `schema_${client}_${generation}`;
    this.#all.add(name);
    return name;
  }

  #change({ random }: Client, i: number, step: number): Asked {
    const at = step % STEPS_PER_TABLE;
    if (at === 0) this.#current[i] = this.#name(i, Math.floor(step / STEPS_PER_TABLE));
    const table = this.#current[i] as string;
    const column = random.pick(COLUMNS);
    // A step is sometimes repeated, because it may not have happened if its answer was lost.
    if (at <= 1) return ddl('create', [table], `CREATE TABLE ${table} (${FIRST_COLUMN} INT PRIMARY KEY)`);
    if (at >= STEPS_PER_TABLE - 1) return ddl('drop', [table], `DROP TABLE ${table}`);
    if (random.chance(1, 2)) return ddl('add', [table, column], `ALTER TABLE ${table} ADD COLUMN ${column} INT`);
    return ddl('remove', [table, column], `ALTER TABLE ${table} DROP COLUMN ${column}`);
  }

  #read(stage: Stage, f: 'read' | 'final', table: string): Asked {
    return {
      f,
      value: [table, null],
      work: async (link) => {
        const rows = await link.query<{ name: string }[]>(linearizable(stage, READ), [DATABASE, table], 'none');
        return [table, rows.length === 0 ? null : rows.map(({ name }) => name)];
      },
    };
  }
}

function ddl(f: string, value: readonly string[], sql: string): Asked {
  return {
    f,
    value,
    work: async (link) => {
      await link.query(sql, [], 'commit');
      return value;
    },
  };
}
