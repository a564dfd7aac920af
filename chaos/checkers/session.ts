import type { Operation } from '../history/event.ts';
import { at, type Checker, isInteger, malformed, portKind, Tally } from './checker.ts';
import { Findings, type Verdict } from './verdict.ts';

/**
 * Checks what one connection sees (Terry et al. 1994). A process in the history is a connection. Each key holds a
 * counter that only grows and has one writer at a time. A `write` is [key, n]. A `read` is [key, n, server], where n is
 * 0 without a row, and the server is 'master' or, for a replica, 'slave'.
 *
 * - Monotonic reads: on every port, a connection never reads an older version than it has read.
 * - Read your writes: on the read-write and statement-aware ports, it never reads an older one than it has written.
 * - No connection reads a version that was never written.
 *
 * A statement-aware port that sent every read to the master would pass trivially, so that counts as unchecked.
 */
export class SessionChecker implements Checker {
  readonly #workload: string;
  readonly #tally = new Tally();
  readonly #findings = new Findings();
  /** The newest version that each process has read and written, by key. */
  readonly #sessions = new Map<number, Map<number, { read: number; wrote: number }>>();
  /** The versions of each key whose write may have happened. Reads are compared with them only at the end. */
  readonly #tried = new Map<number, Set<number>>();
  readonly #failed = new Map<number, Set<number>>();
  readonly #reads = new Map<number, Map<number, string>>();
  #judged = 0;
  readonly #third = { reads: 0, byReplicas: 0 };

  constructor(workload: string) {
    this.#workload = workload;
  }

  add(operation: Operation): void {
    const { f, outcome, process, port, completed, output } = operation;
    this.#tally.add(outcome);
    const [key, n] = keyAndVersion(operation);
    if (f === 'write') {
      keep(outcome === 'fail' ? this.#failed : this.#tried, key, n);
      if (outcome === 'ok') this.#session(process, key).wrote = n;
      return;
    }
    if (outcome !== 'ok') return;
    this.#judged += 1;
    if (portKind(port) === 'third') {
      this.#third.reads += 1;
      if (Array.isArray(output) && output[2] === 'slave') this.#third.byReplicas += 1;
    }
    const session = this.#session(process, key);
    const by = (): string => `process ${process} through ${port} read version ${n} of key ${key} at ${at(completed)}`;
    if (n < session.read) this.#findings.add('non-monotonic-read', () => `${by()}, after ${session.read}`);
    if (n < session.wrote && portKind(port) !== 'ro') {
      this.#findings.add('own-write-unseen', () => `${by()}, after it had written ${session.wrote}`);
    }
    session.read = Math.max(session.read, n);
    const readers = this.#reads.get(key) ?? new Map<number, string>();
    this.#reads.set(key, readers);
    if (!readers.has(n)) readers.set(n, by());
  }

  finish(): Verdict {
    for (const [key, readers] of this.#reads) {
      for (const [n, by] of readers) {
        if (n === 0 || this.#tried.get(key)?.has(n) === true) continue;
        if (this.#failed.get(key)?.has(n) === true)
          this.#findings.add('aborted-read', () => `${by}, whose write failed`);
        else this.#findings.add('phantom-read', () => `${by}, which nobody wrote`);
      }
    }
    const { reads, byReplicas } = this.#third;
    return this.#findings.verdict(
      {
        workload: this.#workload,
        checks: 'sessions: monotonic reads on every port, read your writes on read-write and statement-aware ports',
        operations: this.#tally.counts,
        notes: {
          sessions: this.#sessions.size,
          reads: this.#judged,
          thirdPortReads: reads,
          ofThemBySlaves: byReplicas,
        },
      },
      reads > 0 && byReplicas === 0 ? ['no read through a statement-aware port was answered by a replica'] : [],
    );
  }

  #session(process: number, key: number): { read: number; wrote: number } {
    const keys = this.#sessions.get(process) ?? new Map<number, { read: number; wrote: number }>();
    this.#sessions.set(process, keys);
    const session = keys.get(key) ?? { read: 0, wrote: 0 };
    keys.set(key, session);
    return session;
  }
}

function keep(sets: Map<number, Set<number>>, key: number, n: number): void {
  const set = sets.get(key) ?? new Set<number>();
  sets.set(key, set);
  set.add(n);
}

function keyAndVersion(operation: Operation): readonly [number, number] {
  const { output, input, outcome, f } = operation;
  const value = outcome === 'ok' ? output : input;
  const [key, n = 0] = Array.isArray(value) ? (value as unknown[]) : [];
  if (!isInteger(key) || !isInteger(n ?? 0) || (f === 'write' && n === 0)) throw malformed(operation, '[key, version]');
  return [key, (n ?? 0) as number];
}
