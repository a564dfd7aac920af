import type { Operation } from '../history/event.ts';
import { at, type Checker, isInteger, isLinearizable, malformed, Tally } from './checker.ts';
import { hasNumber, isRanges, type Ranges } from './ranges.ts';
import { Findings, type Verdict } from './verdict.ts';

/**
 * Checks numbered rows. `insert` [client, n] writes a row, and each client counts its n up.
 *
 * - `final` returns all rows of one node's mysqld after everything was healed, as { client: [[first n, last n], …] }.
 *   Every acknowledged row must be on every node. A row with an unknown outcome must be on all nodes or on none. No row
 *   may exist that was never written, or whose write failed.
 * - `read` [client, floor] returns the client's rows above `floor`, as [client, floor, [[first n, last n], …]]. It must
 *   see a prefix of the commit order, so a row appears only with all of the client's earlier acknowledged rows. Through
 *   a read-write or statement-aware port it must also see everything that was acknowledged before it began.
 */
export class InsertsChecker implements Checker {
  readonly #workload: string;
  readonly #tally = new Tally();
  readonly #findings = new Findings();
  readonly #clients = new Map<number, Rows>();
  readonly #reads: Operation[] = [];
  /** For each row with an unknown outcome, whether the first node that was checked has it in the end. */
  readonly #unknown = new Map<string, Readonly<{ port: string; there: boolean }>>();

  constructor(workload: string) {
    this.#workload = workload;
  }

  add(operation: Operation): void {
    const { f, outcome, input, invoked, completed } = operation;
    this.#tally.add(outcome);
    if (f === 'insert') {
      const [client, n] = Array.isArray(input) ? (input as unknown[]) : [];
      if (!isInteger(client) || !isInteger(n) || n < 1 || n > N_MAX) throw malformed(operation, 'insert [client, n]');
      const rows = this.#clients.get(client) ?? new Rows();
      this.#clients.set(client, rows);
      rows.set(n, invoked, outcome === 'fail' ? FAILED : completed);
    } else if (f !== 'read' && f !== 'final') throw malformed(operation, 'of insert, read or final');
    else if (outcome === 'ok') this.#reads.push(operation);
  }

  finish(): Verdict {
    let finals = 0;
    for (const read of this.#reads) {
      if (read.f === 'read') {
        const [client, floor, ranges] = partOf(read);
        this.#judge(read, client, floor, ranges);
        continue;
      }
      finals += 1;
      const seen = allOf(read);
      for (const client of new Set([...seen.keys(), ...this.#clients.keys()])) {
        this.#judge(read, client, 0, seen.get(client) ?? []);
      }
    }
    const acknowledged = [...this.#clients.values()].reduce((sum, rows) => sum + rows.acknowledged, 0);
    return this.#findings.verdict(
      {
        workload: this.#workload,
        checks:
          'inserts: every acknowledged row on every node, nothing that nobody wrote; reads are prefixes of the order of commits',
        operations: this.#tally.counts,
        notes: { acknowledged, reads: this.#reads.length - finals, nodesAtTheEnd: finals },
      },
      finals === 0 && acknowledged > 0 ? ['what is there at the end'] : [],
    );
  }

  #judge(read: Operation, client: number, floor: number, ranges: Ranges): void {
    const { f, port, process, invoked, completed } = read;
    const by = (): string => `${port} (process ${process}, ${at(completed)})`;
    const rows = this.#clients.get(client) ?? new Rows();
    const newest = ranges.at(-1)?.[1] ?? 0;
    for (const [first, last] of ranges) {
      for (let n = first; n <= last; n += 1) {
        const row = `row ${client}:${n}`;
        if (rows.invoked(n) > completed) {
          this.#findings.add('phantom-row', () => `${by()} has ${row}, which nobody had tried to write`);
        } else if (rows.acked(n) === FAILED) {
          this.#findings.add('aborted-read', () => `${by()} has ${row}, whose write failed`);
        }
      }
    }
    for (let n = floor + 1; n <= rows.newest; n += 1) {
      const acked = rows.acked(n);
      if (f === 'final' && acked === Number.POSITIVE_INFINITY) this.#same(`${client}:${n}`, port, hasNumber(ranges, n));
      if (acked === FAILED || acked === Number.POSITIVE_INFINITY || hasNumber(ranges, n)) continue;
      const lacks = (): string => `${by()} lacks row ${client}:${n}, acknowledged at ${at(acked)}`;
      if (f === 'final') this.#findings.add('lost-write', lacks);
      else if (n < newest) this.#findings.add('gap', () => `${lacks()}, and has ${newest}, written after it`);
      else if (isLinearizable(port) && acked < invoked) {
        this.#findings.add('stale-read', () => `${lacks()}, before it asked (${at(invoked)})`);
      }
    }
  }

  #same(row: string, port: string, there: boolean): void {
    const first = this.#unknown.get(row);
    if (first === undefined) this.#unknown.set(row, { port, there });
    else if (first.there !== there) {
      const [has, lacks] = there ? [port, first.port] : [first.port, port];
      this.#findings.add('diverged', () => `${has} has row ${row}, whose write was not answered, ${lacks} lacks it`);
    }
  }
}

const FAILED = Number.NEGATIVE_INFINITY;
const N_MAX = 100_000_000;

/** When each write of one client began and when it was acknowledged. The latter is Infinity for never, or FAILED. */
class Rows {
  readonly #invoked: number[] = [];
  readonly #acked: number[] = [];
  acknowledged = 0;

  set(n: number, invoked: number, acked: number): void {
    this.#invoked[n] = invoked;
    this.#acked[n] = acked;
    if (Number.isFinite(acked)) this.acknowledged += 1;
  }

  get newest(): number {
    return this.#acked.length - 1;
  }

  /** Returns Infinity for a row that was never attempted. */
  invoked(n: number): number {
    return this.#invoked[n] ?? Number.POSITIVE_INFINITY;
  }

  acked(n: number): number {
    return this.#acked[n] ?? Number.POSITIVE_INFINITY;
  }
}

function partOf(read: Operation): readonly [client: number, floor: number, Ranges] {
  const [client, floor, ranges] = Array.isArray(read.output) ? (read.output as unknown[]) : [];
  if (isInteger(client) && isInteger(floor) && isRanges(ranges)) return [client, floor, ranges];
  throw malformed(read, '[client, floor, [[first, last], …]]');
}

function allOf(read: Operation): ReadonlyMap<number, Ranges> {
  const { output } = read;
  const rows = new Map<number, Ranges>();
  if (typeof output !== 'object' || output === null || Array.isArray(output)) {
    throw malformed(read, '{ client: [[first, last], …] }');
  }
  for (const [client, ranges] of Object.entries(output)) {
    if (!isRanges(ranges) || !isInteger(Number(client))) throw malformed(read, '{ client: [[first, last], …] }');
    rows.set(Number(client), ranges);
  }
  return rows;
}
