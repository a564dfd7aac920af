// Remembers which tables the log has created or altered, so that the background check can compare them first.
// It also reports a table that has got InnoDB in the place of an engine that does something else.

import { setBounded } from '../base/bounded-map.ts';
import { type Subject, subjectKey } from '../base/check/check-state.ts';
import { INCIDENTS } from '../base/journal.ts';
import type { Logger } from '../base/ports.ts';
import { definitionIn, type LoggedDefinition } from '../mysql/binlog/defined-tables.ts';
import type { RecentDdlReply } from '../proto/binlogsvr-types.ts';
import type { Applied } from './state/state-types.ts';

/** Older tables are forgotten, and the check's pass compares them in their turn. */
const TABLES_MAX = 5_000;

/** Every node keeps this in memory, because a new master continues the last one's check. */
export class RecentDdl {
  /** The newest table is last. */
  readonly #tables = new Map<string, Readonly<{ table: Subject; instance: number }>>();
  /** The tables of the newest transaction. The rows of a CREATE TABLE … SELECT may fill many instances. */
  #uncommitted: LoggedDefinition | null = null;

  applied({ instance, value, accepted }: Applied, log?: Pick<Logger, 'event'>): void {
    if (!accepted || value.kind !== 'append') return;
    for (const item of value.items) {
      if (item.kind !== 'part') continue;
      if (item.first) this.#uncommitted = definitionIn(item.events);
      if (!item.last || this.#uncommitted === null) continue;
      const { tables, engine, seconds } = this.#uncommitted;
      for (const table of tables) this.#remember(table, instance);
      const { schema, name: table } = tables.at(-1) ?? {};
      if (engine !== null) log?.event('check', INCIDENTS.engine, { schema, table, engine, seconds });
    }
  }

  after(instance: number): RecentDdlReply {
    const later = [...this.#tables.values().filter((each) => each.instance > instance)];
    return { tables: later.map(({ table }) => table), upTo: later.at(-1)?.instance ?? instance };
  }

  #remember(table: Subject, instance: number): void {
    this.#tables.delete(subjectKey(table));
    setBounded(this.#tables, subjectKey(table), { table, instance }, TABLES_MAX);
  }
}
