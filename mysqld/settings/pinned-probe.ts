// Reads the pinned variables of a running mysqld, which may lack those that MySQL has deprecated.

import {
  PINNED_VARIABLES,
  type PinnedVariable,
  pinnedDeviations,
  pinnedProbeSql,
} from '../../mysql/restrictions/mysql-settings.ts';
import { type Row, sqlErrno } from '../mysqld-admin.ts';

export const ER_UNKNOWN_SYSTEM_VARIABLE = 1193;

/** An instance serves one mysqld process, because the next one may be of another version. */
export class PinnedProbe {
  #variables: readonly PinnedVariable[];
  #sql: string;

  constructor(variables = PINNED_VARIABLES) {
    this.#variables = variables;
    this.#sql = pinnedProbeSql(variables);
  }

  /** Gives `query` the expression to select. A loose variable is left out only once mysqld has said that it lacks it. */
  async read<T>(query: (sql: string) => Promise<T>): Promise<T> {
    const asked = this.#variables;
    try {
      return await query(this.#sql);
    } catch (error) {
      if (sqlErrno(error) !== ER_UNKNOWN_SYSTEM_VARIABLE) throw error;
      const words = (error as Error).message.split(/\W+/);
      const left = asked.filter(({ name, loose }) => !(loose && words.includes(name)));
      if (left.length === asked.length) throw error;
      this.#variables = left;
      this.#sql = pinnedProbeSql(left);
      return await this.read(query);
    }
  }

  deviations(row: Row, apart = ''): readonly string[] {
    return pinnedDeviations(row, apart, this.#variables);
  }
}
