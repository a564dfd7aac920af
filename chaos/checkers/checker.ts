// This file defines the interface of a checker, and the helpers that all checkers share.

import { PhxError } from '../../base/errors.ts';
import type { Operation, Outcome } from '../history/event.ts';
import type { Verdict } from './verdict.ts';

/** Judges one workload. It gets the operations in the order in which they ended, and gives its verdict at the end. */
export interface Checker {
  /** @throws PhxError CONFIG_INVALID if its value is not what the workload writes */
  add(operation: Operation): void;
  finish(): Verdict;
}

export class Tally {
  ok = 0;
  fail = 0;
  info = 0;

  add(outcome: Outcome): void {
    this[outcome] += 1;
  }

  get counts(): Readonly<{ ok: number; fail: number; info: number }> {
    return { ok: this.ok, fail: this.fail, info: this.info };
  }
}

/** Returns `rw` for `rw:2`. */
export const portKind = (port: string): string => port.split(':')[0] ?? '';

/** The reads of the read-write and statement-aware ports are linearizable. Those of a read-only port may be old. */
export const isLinearizable = (port: string): boolean => ['rw', 'third'].includes(portKind(port));

/** Formats nanoseconds for a message, as in `12.345 s`. */
export const at = (ns: number): string => (Number.isFinite(ns) ? `${(ns / 1e9).toFixed(3)} s` : 'never');

export const isInteger = (value: unknown): value is number => Number.isSafeInteger(value);

export function isIntegerOrNull(value: unknown): value is number | null {
  return value === null || isInteger(value);
}

export function malformed({ workload, f, process, invoked }: Operation, wanted: string): PhxError {
  return new PhxError(
    'CONFIG_INVALID',
    `judge history: ${workload} ${f} of process ${process} at ${at(invoked)}: its value is not ${wanted}`,
  );
}
