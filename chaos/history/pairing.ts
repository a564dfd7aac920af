import type { Operation, OperationEvent } from './event.ts';
import { bad } from './parse.ts';

/**
 * Pairs the two events of each operation in a history. `add` returns operations in the order in which they ended.
 * `rest` returns those that never ended, with an unknown result.
 */
export class Pairing {
  readonly #open = new Map<number, OperationEvent>();
  /** The processes that ended with an unknown result. Their numbers must not be used again. */
  readonly #crashed = new Set<number>();

  /** Returns the operation that this event ends, or null for an invoke. @throws PhxError CONFIG_INVALID */
  add(event: OperationEvent, line: number): Operation | null {
    const { process } = event;
    const open = this.#open.get(process);
    if (event.type === 'invoke') {
      if (open !== undefined)
        throw bad(line, `process ${process} begins an operation before its previous one has ended`);
      if (this.#crashed.has(process))
        throw bad(line, `process ${process} continues after an operation with an unknown outcome`);
      this.#open.set(process, event);
      return null;
    }
    if (open === undefined) throw bad(line, `process ${process} ends an operation that it never began`);
    if (event.time < open.time) throw bad(line, `process ${process} ends an operation before its start time`);
    if (event.workload !== open.workload || event.f !== open.f) {
      throw bad(line, `process ${process} began ${open.workload} ${open.f} and ends ${event.workload} ${event.f}`);
    }
    this.#open.delete(process);
    if (event.type === 'info') this.#crashed.add(process);
    return together(open, event);
  }

  /** Yields the operations that never got a response. */
  *rest(): Generator<Operation> {
    for (const open of this.#open.values()) yield together(open, null);
    this.#open.clear();
  }
}

function together(open: OperationEvent, end: OperationEvent | null): Operation {
  const outcome = end === null || end.type === 'invoke' ? 'info' : end.type;
  const { process, workload, f, port, time, value } = open;
  return {
    process,
    workload,
    f,
    port,
    outcome,
    invoked: time,
    completed: outcome === 'info' || end === null ? Number.POSITIVE_INFINITY : end.time,
    noticed: end?.time ?? Number.POSITIVE_INFINITY,
    input: value,
    output: outcome === 'ok' && end !== null ? end.value : value,
    ...(end?.error === undefined ? {} : { error: end.error }),
  };
}
