import type { Operation } from '../history/event.ts';
import { at, type Checker, isInteger, malformed, Tally } from './checker.ts';
import { Findings, type Verdict } from './verdict.ts';

// This file checks that the reads that the statement-aware port sends to replicas are linearizable.

/** A client was told at `time` that a counter had reached `n`. */
type Sighting = Readonly<{ time: number; n: number; port: string }>;
type How = 'acknowledged' | 'read';

/** The sightings of one counter that raised its known value, in the order of time. */
class Sightings {
  readonly #rising: Sighting[] = [];

  add(sighting: Sighting): void {
    if (sighting.n > (this.#rising.at(-1)?.n ?? 0)) this.#rising.push(sighting);
  }

  /** Returns the highest one that was complete before `time`. */
  before(time: number): Sighting | undefined {
    return this.#rising.findLast((sighting) => sighting.time < time);
  }
}

/**
 * Checks reads of counters that only grow. A `write` is [key, n]. A `read` is [key, n, server], where the server is
 * 'master' or 'replica'.
 *
 * - A read returns at least what was acknowledged through any port, or returned by any read, before it began. For a
 *   counter with one writer that is linearizability.
 * - No read returns a value that nobody had begun to write, or whose write failed.
 */
export class VisibilityChecker implements Checker {
  readonly #workload: string;
  readonly #tally = new Tally();
  readonly #findings = new Findings();
  readonly #sightings = new Map<string, Sightings>();
  /** When each write began that may have happened, and when its value was first read, by "key n". */
  readonly #begun = new Map<string, number>();
  readonly #firstRead = new Map<string, number>();
  #reads = 0;
  #atReplicas = 0;

  constructor(workload: string) {
    this.#workload = workload;
  }

  add(operation: Operation): void {
    const { f, outcome, port, invoked, completed: time, input, output } = operation;
    this.#tally.add(outcome);
    if (outcome === 'fail' || (f === 'read' && outcome !== 'ok')) return;
    const value = f === 'read' ? output : input;
    const [key, n, server] = Array.isArray(value) ? (value as unknown[]) : [];
    if (!isInteger(key) || !isInteger(n)) throw malformed(operation, '[key, version]');
    if (f === 'write') {
      this.#begun.set(`${key} ${n}`, invoked);
      if (outcome === 'ok') this.#of('acknowledged', key).add({ time, n, port });
      return;
    }
    this.#reads += 1;
    if (server === 'replica') this.#atReplicas += 1;
    if (n > 0 && !this.#firstRead.has(`${key} ${n}`)) this.#firstRead.set(`${key} ${n}`, time);
    const missed = (how: How, anomaly: string): boolean => {
      const known = this.#of(how, key).before(invoked);
      if (known === undefined || known.n <= n) return false;
      const read = `a read through ${port} that began at ${at(invoked)} got version ${n} of key ${key} from the ${server}`;
      this.#findings.add(
        anomaly,
        () => `${read}; version ${known.n} was ${how} through ${known.port} at ${at(known.time)}`,
      );
      return true;
    };
    if (!missed('acknowledged', 'stale-read')) missed('read', 'read-went-back');
    this.#of('read', key).add({ time, n, port });
  }

  finish(): Verdict {
    for (const [version, time] of this.#firstRead) {
      if ((this.#begun.get(version) ?? Number.POSITIVE_INFINITY) < time) continue;
      this.#findings.add('phantom-read', () => `key and version ${version} were read at ${at(time)}, but not written`);
    }
    return this.#findings.verdict(
      {
        workload: this.#workload,
        checks: 'reads on replicas: linearizable, through any node',
        operations: this.#tally.counts,
        notes: { reads: this.#reads, ofThemByReplicas: this.#atReplicas },
      },
      this.#reads > 0 && this.#atReplicas === 0 ? ['no read was answered by a replica'] : [],
    );
  }

  #of(how: How, key: number): Sightings {
    const sightings = this.#sightings.get(`${how} ${key}`) ?? new Sightings();
    this.#sightings.set(`${how} ${key}`, sightings);
    return sightings;
  }
}
