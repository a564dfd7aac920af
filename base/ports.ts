/** Interfaces for time, logging and randomness, so that tests and the simulator can supply their own. */
import type { MonoMs } from './brands.ts';
import type { EventKind } from './journal.ts';

/** The source of time. The simulator supplies its own. */
export interface Clock {
  /** CLOCK_MONOTONIC in milliseconds, fractional. */
  now(): MonoMs;
  /**
   * The wall clock in milliseconds since 1970. An operator can change it. A lease is measured by both this and `now`,
   * and expires when either says so, because `now` stands still while the machine is suspended.
   */
  wall(): number;
  /** Calls `fire` once after `ms`. The returned function cancels the timer. */
  after(ms: number, fire: () => void): () => void;
  /** Calls `fire` once at the end of this turn of the event loop, without a timer delay. */
  soon(fire: () => void): void;
}

/** A structured logger with fixed keys. The programs use pino, and tests use a silent one. */
export interface Logger {
  debug(message: string, fields?: Readonly<Record<string, unknown>>): void;
  info(message: string, fields?: Readonly<Record<string, unknown>>): void;
  warn(message: string, fields?: Readonly<Record<string, unknown>>): void;
  error(message: string, fields?: Readonly<Record<string, unknown>>): void;
  /** Logs like info or warn, and also writes to the node's journal, which operators read after an incident. */
  event(kind: EventKind, message: string, fields?: Readonly<Record<string, unknown>>): void;
}

export const silentLogger: Logger = { debug() {}, info() {}, warn() {}, error() {}, event() {} };

/** The source of randomness. The simulator supplies a seeded one. */
export interface Random {
  /** An integer in [0, bound). */
  below(bound: number): number;
}
