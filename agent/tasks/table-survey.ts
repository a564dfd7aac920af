// Measures the master's data, and warns about tables whose changes replicas apply slowly.

import { SLOW_TABLES_SQL, slowTablesIn } from '../../mysqld/objects/keyless-tables.ts';
import { openEpoch, type TaskContext } from '../shared/context.ts';
import { Interval, type Task, type Work } from './task.ts';

const EVERY_MS = 30_000;
const STATEMENT_MS_MAX = 5_000;
/** After a survey that failed or took this long, the next one comes much later. */
const SLOW_MS = 1_000;
const SELDOM_MS = 3_600_000;

const DATA_BYTES_SQL = 'SELECT SUM(FILE_SIZE) AS bytes FROM information_schema.INNODB_TABLESPACES';

export class TableSurvey implements Task {
  /** The size of the data that a clone would copy, as last measured while this node was master; 0 if it never was. */
  dataBytes = 0;
  readonly #context: TaskContext;
  readonly #interval: Interval;
  #slowTables = '';

  constructor(context: TaskContext) {
    this.#context = context;
    this.#interval = new Interval(context.clock, SELDOM_MS);
  }

  /** All nodes have the same tables, so only the master warns about them. */
  get warnings(): readonly string[] {
    return this.#context.role() === 'master' ? [this.#slowTables] : [];
  }

  due(): Work | null {
    return openEpoch(this.#context) === 0 ? null : this.#interval.due(() => this.#survey());
  }

  async #survey(): Promise<void> {
    const { admin, clock } = this.#context;
    const began = clock.now();
    const [rows = [], size = []] = await admin.runInBackground([SLOW_TABLES_SQL, DATA_BYTES_SQL], STATEMENT_MS_MAX);
    this.dataBytes = Number(size[0]?.['bytes'] ?? 0);
    this.#slowTables = slowTablesIn(rows);
    this.#interval.nextIn(clock.now() - began < SLOW_MS ? EVERY_MS : SELDOM_MS);
  }
}
