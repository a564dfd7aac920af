// The check's session on a simulated mysqld.

import { delay, withDeadline } from '../../../base/async.ts';
import type { Subject } from '../../../base/check/check-state.ts';
import { PhxError } from '../../../base/errors.ts';
import type { NodeReader } from '../../../compare/node-reader.ts';
import { tableOf } from '../../../compare/table.ts';
import type { SimProcess } from '../machine/process.ts';
import type { RpcPath } from '../machine/rpc.ts';
import { Connection } from '../mysqld/connection.ts';
import type { MysqldNode } from '../mysqld/node.ts';
import { type Cells, cellOf, cellsIn, DEFINITION, SCHEMA } from '../mysqld/storage/tables.ts';
import { RISKY_TABLE, TABLES } from '../plans/proof-plan.ts';

const STATEMENT_MS_MAX = 3_000;
const CHUNK_BYTES = 2_500_000;
const ID = { name: 'id', type: 'int', charset: null, virtual: false };
const SUBJECTS: readonly Subject[] = Object.keys(TABLES).map((name) => ({ schema: SCHEMA, name }));

export type TableReaderOptions = Readonly<{
  node: number;
  mysqld: MysqldNode;
  /** The process that reads. */
  process: SimProcess;
  path: RpcPath;
  chunkMs: number;
}>;

const lost = (): Error => new PhxError('MYSQL_DOWN', 'read a node: the connection is lost');
const bytesOf = ({ name }: Subject): number => (TABLES[name] ?? 0) * CHUNK_BYTES;
const chunkAfter = (after: readonly unknown[] | null): number => Number(after?.[0] ?? 0);

const textOf = (cells: Cells, table: string, part: number): string =>
  [...cells]
    .filter(([key]) => cellOf(key)?.table === table && cellOf(key)?.part === part)
    .map((cell) => cell.join('='))
    .sort()
    .join();

/** It has the members of NodeReader that the check uses for tables with a key and without special indexes. */
class TableReader implements Partial<NodeReader> {
  readonly node: number;
  readonly series = '9.7';
  readonly roundTripMs: number;
  busyMs = 0;
  readonly #o: TableReaderOptions;
  readonly #connection: Connection;
  #snapshot: Cells = new Map();

  constructor(options: TableReaderOptions, connection: Connection) {
    this.node = options.node;
    this.roundTripMs = 2 * options.path.distanceMs;
    this.#o = options;
    this.#connection = connection;
  }

  get isOpen(): boolean {
    return !this.#connection.closed;
  }

  readonly executed: NodeReader['executed'] = () => this.#run(() => `${this.#connection.mysqld.executed}`);
  readonly snapshot: NodeReader['snapshot'] = () =>
    this.#run(() => {
      this.#snapshot = this.#cells;
      return `${this.#connection.mysqld.executed}`;
    });
  readonly leave: NodeReader['leave'] = async () => {};
  readonly close: NodeReader['close'] = () => this.#connection.close();
  readonly requireAccess: NodeReader['requireAccess'] = async () => {};
  readonly tables: NodeReader['tables'] = () => this.#run(() => SUBJECTS);
  readonly tablesAmong: NodeReader['tablesAmong'] = (asked) => this.#run(() => asked);
  readonly present: NodeReader['present'] = async (table) => ({ gtids: '', unchangedMs: 0, bytes: bytesOf(table) });
  readonly changesAmong: NodeReader['changesAmong'] = (asked) =>
    this.#run(() => {
      const written = new Set(this.#cells.keys().map((key) => cellOf(key)?.table));
      const changed = asked.filter(({ name }) => written.has(name));
      return changed.map((table) => ({ ...table, changedMsAgo: 0, bytes: bytesOf(table) }));
    });
  readonly describeAhead: NodeReader['describeAhead'] = async () => {};
  readonly readAhead: NodeReader['readAhead'] = async () => {};
  readonly describe: NodeReader['describe'] = async () => [];
  readonly ask: NodeReader['ask'] = async (sql) =>
    sql.includes('STORED GENERATED') ? [{ s: SCHEMA, t: RISKY_TABLE }] : [];
  readonly objects: NodeReader['objects'] = async () => new Map();
  readonly table: NodeReader['table'] = async ({ name }) => tableOf(SCHEMA, name, [ID], [{ name: 'id', part: null }]);
  /** MySQL's dictionary has no snapshots, so this shows the present. */
  readonly definition: NodeReader['definition'] = ({ name }) =>
    this.#run(() => ({
      parts: new Map([['options', textOf(this.#cells, name, DEFINITION)]]),
      fulltext: [],
      dependent: [],
      columns: [],
    }));
  readonly bound: NodeReader['bound'] = async ({ name }, after) =>
    chunkAfter(after) + 1 < (TABLES[name] ?? 0) ? [String(chunkAfter(after) + 1)] : null;
  readonly checksum: NodeReader['checksum'] = ({ name }, { after }) =>
    this.#run(() => ({ rows: 1, text: textOf(this.#snapshot, name, chunkAfter(after)) }), this.#o.chunkMs);

  get #cells(): Cells {
    return cellsIn(this.#connection.mysqld.disk.engine.rows);
  }

  async #run<T>(answer: () => T, workMs = 0): Promise<T> {
    const { process, path } = this.#o;
    const run = async (): Promise<T> => {
      if (this.roundTripMs + workMs > 0) await delay(process.clock, this.roundTripMs + workMs);
      this.busyMs += workMs;
      return path.there() && path.back() ? await this.#connection.ask(answer) : await new Promise(() => {});
    };
    try {
      return await withDeadline(process.clock, STATEMENT_MS_MAX, `read node ${this.node}`, run());
    } catch (error) {
      this.close();
      throw error;
    }
  }
}

export async function openTableReader(options: TableReaderOptions): Promise<NodeReader> {
  const { mysqld, process, path, node } = options;
  const { listening } = mysqld;
  if (listening === null || !path.there() || !path.back()) throw lost();
  const opening = Connection.open(listening, process, { name: 'phxsql_check', privileged: true }, lost);
  const connection = await withDeadline(process.clock, STATEMENT_MS_MAX, `log in to node ${node}`, opening);
  return new TableReader(options, connection) as Partial<NodeReader> as NodeReader;
}
