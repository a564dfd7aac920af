import type { Operation } from '../../history/event.ts';
import { isInteger, malformed } from '../checker.ts';

// This file parses the steps of a list-append transaction from a history.

/** One step of a transaction: it appends an element to a key's list, or reads the list. An unknown list is null. */
export type Step =
  readonly ['append', key: number, element: number] | readonly ['r', key: number, list: readonly number[] | null];

/** Returns the steps of a `txn`. Throws CONFIG_INVALID. */
export function stepsOf(operation: Operation): readonly Step[] {
  const { output, outcome } = operation;
  if (operation.f === 'txn' && Array.isArray(output) && output.every((step) => isStep(step, outcome === 'ok'))) {
    return output as Step[];
  }
  throw malformed(operation, 'txn [["append", key, element] or ["r", key, [element, …]], …]');
}

function isStep(value: unknown, answered: boolean): value is Step {
  if (!Array.isArray(value) || !isInteger(value[1])) return false;
  const [f, , what] = value as unknown[];
  if (f === 'append') return isInteger(what);
  return f === 'r' && ((what === null && !answered) || (Array.isArray(what) && what.every(isInteger)));
}
