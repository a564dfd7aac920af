import type { Operation } from '../history/event.ts';
import { at, type Checker, isInteger, malformed, Tally } from './checker.ts';
import { Findings, type Verdict } from './verdict.ts';

// This file checks that reads on the statement-aware port see the writes of other connections as promised.

/** A client was told at `time` that a counter had reached `n`. */
type Sighting = Readonly<{ time: number; n: number; port: string }>;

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
 * Checks `[split] consistency` on counters that only grow. A `write` is [key, n]. A `read` is [key, n, server,
 * consistency], where the server is 'master' or 'replica'.
 *
 * - With `node`, a read returns at least what was acknowledged through the same port before the read began.
 * - With `global`, it returns at least what was acknowledged through any port, or returned by any read, before it
 *   began. For a counter with one writer that is linearizability.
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
  readonly #levels = new Set<string>();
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
    const [key, n, server, level] = Array.isArray(value) ? (value as unknown[]) : [];
    if (!isInteger(key) || !isInteger(n)) throw malformed(operation, '[key, version]');
    if (f === 'write') {
      this.#begun.set(`${key} ${n}`, invoked);
      if (outcome === 'ok') for (const scope of [port, 'written']) this.#of(scope, key).add({ time, n, port });
      return;
    }
    if (level !== 'node' && level !== 'global') throw malformed(operation, '[key, version, server, consistency]');
    this.#levels.add(level);
    this.#reads += 1;
    if (server === 'replica') this.#atReplicas += 1;
    if (n > 0 && !this.#firstRead.has(`${key} ${n}`)) this.#firstRead.set(`${key} ${n}`, time);
    const missed = (scope: string, anomaly: string, how: string): boolean => {
      const known = this.#of(scope, key).before(invoked);
      if (known === undefined || known.n <= n) return false;
      const read = `a read through ${port} that began at ${at(invoked)} got version ${n} of key ${key} from the ${server}`;
      this.#findings.add(
        anomaly,
        () => `${read}; version ${known.n} was ${how} through ${known.port} at ${at(known.time)}`,
      );
      return true;
    };
    if (!missed(port, 'write-at-node-unseen', 'acknowledged') && level === 'global') {
      if (!missed('written', 'write-in-cluster-unseen', 'acknowledged')) missed('read', 'read-went-back', 'read');
    }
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
        checks: `reads see the writes of other connections: consistency ${[...this.#levels].join(', ')}`,
        operations: this.#tally.counts,
        notes: { reads: this.#reads, ofThemByReplicas: this.#atReplicas },
      },
      this.#reads > 0 && this.#atReplicas === 0 ? ['no read was answered by a replica'] : [],
    );
  }

  #of(scope: string, key: number): Sightings {
    const sightings = this.#sightings.get(`${scope} ${key}`) ?? new Sightings();
    this.#sightings.set(`${scope} ${key}`, sightings);
    return sightings;
  }
}
