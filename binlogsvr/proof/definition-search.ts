// Finds in the log the statements that may have changed a definition or an account.

import { definitionIn } from '../../mysql/binlog/defined-tables.ts';
import type { DefinitionsReply, LoggedStatement } from '../../proto/binlogsvr-types.ts';
import type { ReplicatedState } from '../core/state/state-types.ts';
import { type LoggedPart, partsAfter, type Source, startWhile } from './logged-parts.ts';

/** One reply ends after this many statements or reads, as soon as it has a statement. */
const STATEMENTS_MAX = 2_000;
const READS_MAX = 256;

/** Every saved state has the position of its last such statement, so the search passes over the stretches without any. */
export class DefinitionSearch {
  readonly #source: Source;
  /** Where the last search has ended. During a migration, the next one continues there. */
  #end: ReplicatedState | null = null;

  constructor(source: Source) {
    this.#source = source;
  }

  async after(after: number): Promise<DefinitionsReply> {
    const source = this.#source;
    const { definedAt } = source.state;
    const statements: LoggedStatement[] = [];
    let upTo = after;
    let state = this.#end !== null && this.#end.definedAt <= after ? this.#end : null;
    let first: LoggedPart | null = null;
    let isPurged = false;
    for (let reads = 0, wasEmpty = true; upTo < definedAt; reads += 1) {
      if (statements.length >= (reads < READS_MAX ? STATEMENTS_MAX : 1)) break;
      if (state === null || (wasEmpty && state.chunk === null)) {
        const sample = await startWhile(source, (each) => each.definedAt <= upTo);
        if (state === null || sample.appliedIndex > state.appliedIndex) state = sample;
        isPurged ||= state.definedAt > upTo;
        upTo = Math.max(upTo, state.definedAt);
      }
      const read = await partsAfter(source, state);
      state = read.state;
      wasEmpty = true;
      for (const part of read.parts) {
        if (part.first) first = part;
        if (!part.defines || part.position <= upTo || part.position > state.definedAt) continue;
        statements.push(statementOf(part, first?.gtid === part.gtid ? first.events : null));
        upTo = part.position;
        wasEmpty = false;
      }
    }
    if (state?.chunk === null) this.#end = state;
    return { statements, upTo, isPurged };
  }
}

function statementOf({ position, master, epoch }: LoggedPart, events: Uint8Array | null): LoggedStatement {
  const { tables = [], kind = null, rewrittenBytes = 0 } = (events && definitionIn(events)) ?? {};
  return { subjects: kind === null ? tables : [{ schema: '', name: kind }], rewrittenBytes, position, master, epoch };
}
