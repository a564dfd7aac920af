// Reports a table that has got InnoDB in the place of an engine that does something else.

import { INCIDENTS } from '../base/journal.ts';
import type { Logger } from '../base/ports.ts';
import { definitionIn, type LoggedDefinition } from '../mysql/binlog/defined-tables.ts';
import type { Applied } from './core/state/state-types.ts';

export class EngineWatch {
  /** The definition in the newest transaction. The rows of a CREATE TABLE … SELECT may fill many instances. */
  #uncommitted: LoggedDefinition | null = null;

  applied({ value, accepted }: Applied, log: Pick<Logger, 'event'>): void {
    if (!accepted || value.kind !== 'append') return;
    for (const item of value.items) {
      if (item.kind !== 'part') continue;
      if (item.first) this.#uncommitted = definitionIn(item.events);
      if (!item.last || !this.#uncommitted?.engine) continue;
      const { tables, engine, seconds } = this.#uncommitted;
      const { schema, name: table } = tables.at(-1) ?? {};
      log.event('check', INCIDENTS.engine, { schema, table, engine, seconds });
    }
  }
}
