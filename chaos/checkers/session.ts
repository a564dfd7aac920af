import type { Operation } from '../history/event.ts';
import { at, type Checker, isInteger, malformed, portKind, Tally } from './checker.ts';
import { Findings, type Verdict } from './verdict.ts';

/**
 * What one connection sees (Terry et al. 1994). Keys hold counters that only grow; each key has one writer at a time: `write` [key, n]
 * (n larger than any before), `read` [key, n, 'master' | 'slave'] (0: no row yet; who answered). A process is a connection.
 *
 * - monotonic reads: what a connection has read it does not read an older version of; on every port;
 * - read your writes: nor of what it has written; on the third and read-write ports;
 * - a version that nobody wrote is never read.
 *
 * A third port that sends everything to the master keeps all that without trying: it is not checked then.
 */
export class SessionChecker implements Checker {
  readonly #workload: string;
  readonly #tally = new Tally();
  readonly #findings = new Findings();
  /** process -> key -> newest version read, written */
  readonly #sessions = new Map<number, Map<number, { read: number; wrote: number }>>();
  /** key -> newest version that somebody tried to write, with all that failed; filled as operations end, so judged at the end. */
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
        checks: 'sessions: monotonic reads on every port, read your writes on read-write and third ports',
        operations: this.#tally.counts,
        notes: {
          sessions: this.#sessions.size,
          reads: this.#judged,
          thirdPortReads: reads,
          ofThemBySlaves: byReplicas,
        },
      },
      reads > 0 && byReplicas === 0 ? ['no read through a third port was answered by a slave'] : [],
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
