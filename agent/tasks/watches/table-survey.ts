// Measures the master's data, and warns about tables whose changes replicas apply slowly or may get wrong.

import type { OwnConnection, Query, Row } from '../../../mysqld/mysqld-admin.ts';
import { SLOW_TABLES_SQL, slowTablesIn } from '../../../mysqld/objects/keyless-tables.ts';
import { findDependent, timeZoneWarning } from '../../../mysqld/objects/session-dependence.ts';
import { wayBackIn } from '../../../mysqld/standby-source.ts';
import { openEpoch, type TaskContext } from '../../shared/context.ts';
import { Interval, type Task, type Work } from '../task.ts';

const EVERY_MS = 30_000;
/** Each query reads the whole data dictionary, which takes about half a second with 10,000 tables. */
const STATEMENT_MS_MAX = 120_000;

const DATA_BYTES_SQL = `SELECT SUM(LEAST(FILE_SIZE, ALLOCATED_SIZE)) AS bytes
  FROM information_schema.INNODB_TABLESPACES WHERE NAME <> 'innodb_temporary'`;

/** Every ALTER TABLE renews CREATE_TIME. That has whole seconds, so a very new table never gives the same sum twice. */
const DEFINITIONS_SQL = `SELECT SUM(CRC32(CONCAT_WS(' ', TABLE_SCHEMA, TABLE_NAME,
    IF(CREATE_TIME > NOW() - INTERVAL 2 SECOND, NOW(6), CREATE_TIME)))) AS sum FROM information_schema.TABLES`;

export class TableSurvey implements Task {
  /** The size of the data that a clone would copy, as last measured while this node was master; 0 if it never was. */
  dataBytes = 0;
  readonly #context: TaskContext;
  readonly #interval: Interval;
  readonly #connection: OwnConnection;
  /** What mysqld had executed at the last survey. Nothing can have changed while that is the same. */
  #surveyedAt: string | undefined;
  #keylessTables: readonly Row[] = [];
  #zonedTables = '';
  /** The result of DEFINITIONS_SQL for which #zonedTables was found. */
  #definitions = '';

  constructor(context: TaskContext) {
    this.#context = context;
    this.#interval = new Interval(context.clock, EVERY_MS);
    this.#connection = context.admin.ownConnection();
  }

  /** All nodes have the same tables, so only the master warns about them. */
  get warnings(): readonly string[] {
    if (this.#context.role() !== 'master') return [];
    const { view } = this.#context.views;
    return [slowTablesIn(this.#keylessTables, view !== null && wayBackIn(view) !== null), this.#zonedTables];
  }

  due(): Work | null {
    const connection = this.#connection;
    const executed = this.#context.watch.probe?.gtidExecuted;
    if (openEpoch(this.#context) === 0 || executed === this.#surveyedAt) return null;
    return this.#interval.due(async () => {
      await this.#survey(connection).finally(() => connection.destroy());
      this.#surveyedAt = executed;
    });
  }

  async #survey(connection: OwnConnection): Promise<void> {
    const [[size] = []] = await connection.run([DATA_BYTES_SQL], STATEMENT_MS_MAX);
    this.dataBytes = Number(size?.['bytes'] ?? 0);
    const [rows = []] = await connection.run([SLOW_TABLES_SQL], STATEMENT_MS_MAX);
    this.#keylessTables = rows;
    const query: Query = async (sql) => (await connection.run([sql], STATEMENT_MS_MAX))[0] ?? [];
    const definitions = String((await query(DEFINITIONS_SQL))[0]?.['sum']);
    if (definitions === this.#definitions) return;
    this.#zonedTables = timeZoneWarning(await findDependent(query));
    this.#definitions = definitions;
  }
}
