import type { Operation } from '../../history/event.ts';
import { at, type Checker, Tally } from '../checker.ts';
import { Findings, type Verdict } from '../verdict.ts';
import { type Cycle, findCycles } from './cycles.ts';
import { dependencies, type KeyReads, type Moments, oneMoment, twoMoments } from './dependencies.ts';
import { type Graph, RT, RW, SELF, WW } from './graph.ts';
import { internalFaults } from './internal.ts';
import { shortList, TransactionStore, UNFIT } from './store.ts';
import { stepsOf } from './transactions.ts';
import { Versions } from './versions.ts';

// This file judges the list-append workloads, and reports the anomalies that break their isolation level.

/**
 * With `serializable`, transactions through read-write and statement-aware ports must be strictly serializable, so
 * real time counts. For readers on read-only ports it does not.
 *
 * `repeatable-read` is InnoDB's variant, in which a transaction changes the newest row and not the one in its snapshot.
 * Lost updates, read skew in what it writes, write skew, and own rows that are newer than the snapshot are reported as
 * allowed. Forbidden are G0, G1, an inconsistent snapshot in a read-only transaction, and a snapshot that lacks what
 * was acknowledged before the transaction began.
 */
export type Isolation = 'serializable' | 'repeatable-read';

/** Checks transactions that append to lists and read them (Kingsbury and Alvaro, "Elle", 2020). */
export class AppendChecker implements Checker {
  readonly #workload: string;
  readonly #isolation: Isolation;
  readonly #store = new TransactionStore();
  readonly #versions = new Map<number, Versions>();
  readonly #reads = new Map<number, KeyReads>();
  readonly #tally = new Tally();
  readonly #findings = new Findings();

  constructor(workload: string, isolation: Isolation) {
    this.#workload = workload;
    this.#isolation = isolation;
  }

  add(operation: Operation): void {
    const steps = stepsOf(operation);
    const { outcome } = operation;
    this.#tally.add(outcome);
    const transaction = this.#store.size;
    const lengths: number[] = [];
    for (const step of steps) {
      const [f, key, what] = step;
      const version = this.#versions.get(key) ?? new Versions(key);
      this.#versions.set(key, version);
      if (f === 'append') {
        if (version.appended(what, transaction)) continue;
        this.#findings.add(
          'duplicate-appends',
          () => `${what} was appended to key ${key} twice: nothing can be inferred`,
        );
      } else if (outcome === 'ok' && what !== null) {
        const fault = version.read(what);
        lengths.push(fault === '' ? what.length : UNFIT);
        if (fault === '') continue;
        const shown = shortList(version.order);
        this.#findings.add(
          fault,
          () => `key ${key} was read as [${what.join(' ')}], and as [${shown}] (${when(operation)})`,
        );
      }
    }
    if (outcome === 'ok') {
      for (const { message, allowed } of internalFaults(steps)) {
        const violation = !(allowed && this.#isolation === 'repeatable-read');
        this.#findings.add('internal', () => `${message} (${when(operation)})`, violation);
      }
    }
    this.#store.add(operation, steps, lengths);
    if (outcome === 'ok') this.#keepReads(transaction);
  }

  #keepReads(transaction: number): void {
    for (const { append, key, what } of this.#store.steps(transaction)) {
      if (append || what === UNFIT) continue;
      const reads = this.#reads.get(key) ?? { transactions: [], lengths: [] };
      this.#reads.set(key, reads);
      reads.transactions.push(transaction);
      reads.lengths.push(what);
    }
  }

  finish(): Verdict {
    for (const version of this.#versions.values()) this.#judgeElements(version);
    const lost = this.#lostAppends();
    this.#lostUpdates();
    const strict = this.#isolation === 'serializable';
    const { size } = this.#store;
    const edges = strict
      ? this.#judgeCycles(lost, oneMoment(size), true, new Set()).edges
      : this.#judgeRepeatableRead(lost, size);
    return this.#findings.verdict({
      workload: this.#workload,
      checks: strict
        ? 'list-append: strictly serializable through read-write ports, serializable elsewhere'
        : 'list-append: as InnoDB promises at REPEATABLE READ, with fresh snapshots through read-write ports',
      operations: this.#tally.counts,
      notes: { keys: this.#versions.size, dependencies: edges },
    });
  }

  #judgeRepeatableRead(lost: ReadonlySet<string>, size: number): number {
    const { edges, involved } = this.#judgeCycles(lost, twoMoments(size), true, new Set());
    this.#judgeCycles(lost, oneMoment(size), false, involved);
    return edges;
  }

  /** Finds list elements from transactions that failed, had not finished, or do not exist. */
  #judgeElements(version: Versions): void {
    const { key, order } = version;
    for (const element of order) {
      const writer = version.writerOf(element);
      if (writer === undefined)
        this.#findings.add('phantom-element', () => `key ${key} has ${element}, which nobody appended`);
      else if (this.#store.outcome(writer) === 'fail') {
        const said = (): string => this.#store.describe(writer, this.#versions);
        this.#findings.add('G1a', () => `aborted read: key ${key} was read with ${element} of ${said()}, which failed`);
      } else this.#store.see(writer);
    }
    const reads = this.#reads.get(key);
    for (const [i, reader] of (reads?.transactions ?? []).entries()) {
      const element = order[(reads?.lengths[i] ?? 0) - 1];
      const writer = element === undefined ? undefined : version.writerOf(element);
      if (element === undefined || writer === undefined || writer === reader) continue;
      const last = [...this.#store.steps(writer)].filter((step) => step.append && step.key === key).at(-1)?.what;
      if (last === element) continue;
      const [read, wrote] = [reader, writer].map((t) => (): string => this.#store.describe(t, this.#versions));
      this.#findings.add('G1b', () => `intermediate read: ${read!()} saw ${element} of ${wrote!()}, not all of it`);
    }
  }

  /** Finds acknowledged appends that are in no list, although a read-write port returned that list afterwards. */
  #lostAppends(): ReadonlySet<string> {
    const lost = new Set<string>();
    for (const version of this.#versions.values()) {
      const reads = this.#reads.get(version.key)?.transactions ?? [];
      const fresh = reads.filter((t) => this.#store.fresh(t)).map((t) => this.#store.invoked(t));
      const lastRead = fresh.reduce((latest, each) => Math.max(latest, each), Number.NEGATIVE_INFINITY);
      const seen = new Set(version.order);
      for (const [element, writer] of version.writers) {
        if (seen.has(element) || this.#store.outcome(writer) !== 'ok') continue;
        if (this.#store.completed(writer) >= lastRead) continue;
        lost.add(`${version.key}:${element}`);
        const said = (): string => this.#store.describe(writer, this.#versions);
        this.#findings.add(
          'lost-append',
          () => `key ${version.key} lacks ${element} of ${said()}, in every list ever read`,
        );
      }
    }
    return lost;
  }

  /** Finds two transactions that read the same version of a key and both appended to it. */
  #lostUpdates(): void {
    for (const [key, { transactions }] of this.#reads) {
      /** Maps the length of a list to the first transaction that read that version and then changed it. */
      const first = new Map<number, number>();
      for (const transaction of new Set(transactions)) {
        const [before, ...after] = [...this.#store.steps(transaction)].filter((step) => step.key === key);
        if (before === undefined || before.append || !after.some(({ append }) => append)) continue;
        const other = first.get(before.what);
        if (other === undefined || before.what === UNFIT) {
          first.set(before.what, transaction);
          continue;
        }
        const [a, b] = [other, transaction].map((t) => this.#store.describe(t, this.#versions));
        const violation = this.#isolation === 'serializable';
        this.#findings.add(
          'lost-update',
          () => `both read and changed the same version of key ${key}: ${a}, ${b}`,
          violation,
        );
      }
    }
  }

  #judgeCycles(
    lost: ReadonlySet<string>,
    moments: Moments,
    violation: boolean,
    besides: ReadonlySet<number>,
  ): Readonly<{ edges: number; involved: ReadonlySet<number> }> {
    const graph = dependencies(this.#store, this.#versions, this.#reads, lost, moments);
    const { components, cycles } = findCycles(graph);
    const perTransaction = moments.count / Math.max(1, this.#store.size);
    const transactionOf = (node: number): number => (node >= moments.count ? -1 : Math.floor(node / perTransaction));
    const involved = new Set(components.flat().map(transactionOf));
    involved.delete(-1);
    for (const cycle of cycles) {
      if (cycle.edges.some((edge) => besides.has(transactionOf(graph.from(edge))))) continue;
      this.#findings.add(cycle.kind, () => this.#explain(graph, cycle, transactionOf), violation);
    }
    if (violation && cycles.length < components.length) {
      this.#findings.add(
        'more-cycles',
        () => `${components.length - cycles.length} more groups of transactions in cycles`,
      );
    }
    return { edges: graph.edges, involved };
  }

  #explain(graph: Graph, { edges }: Cycle, transactionOf: (node: number) => number): string {
    const names = new Map<number, string>();
    const name = (t: number): string => {
      const known = names.get(t) ?? `T${names.size + 1}`;
      names.set(t, known);
      return known;
    };
    const links: string[] = [];
    let from = -1;
    // The cycle should begin at a transaction and not in the chain of real time.
    const start = edges.findIndex((edge) => transactionOf(graph.from(edge)) >= 0);
    for (const edge of [...edges.slice(start), ...edges.slice(0, start)]) {
      if (transactionOf(graph.from(edge)) >= 0) from = transactionOf(graph.from(edge));
      const to = transactionOf(graph.to(edge));
      if (to < 0 || graph.kind(edge) === SELF) continue;
      links.push(`${name(from)} ${relation(graph.kind(edge), graph.why(edge))} ${name(to)}`);
    }
    const who = [...names].map(([t, each]) => `${each} = ${this.#store.describe(t, this.#versions)}`);
    return `${links.join(', ')}; ${who.join(', ')}`;
  }
}

function relation(kind: number, key: number): string {
  switch (kind) {
    case RT:
      return 'ended before the beginning of';
    case RW:
      return `read key ${key} without the next append, of`;
    case WW:
      return `appended to key ${key} before`;
    default:
      return `was read on key ${key} by`;
  }
}

const when = ({ process, port, completed }: Operation): string => `process ${process}, ${port}, ${at(completed)}`;
