import type { HistoryEvent, HistoryHeader, Operation } from '../history/event.ts';
import { AppendChecker } from './append/checker.ts';
import { BankChecker } from './bank.ts';
import type { Checker } from './checker.ts';
import { Coverage, notJudged } from './coverage.ts';
import { InsertsChecker } from './inserts.ts';
import { RegisterChecker } from './register.ts';
import { SchemaChecker } from './schema.ts';
import { SessionChecker } from './session.ts';
import { TablesChecker } from './tables.ts';
import type { Verdict } from './verdict.ts';
import { VisibilityChecker } from './visibility.ts';

// This file passes each workload of a history to its checker and collects the verdicts.

/** Which checker judges which workload of a history. */
const CHECKERS: Readonly<Record<string, (workload: string) => Checker>> = {
  append: (name) => new AppendChecker(name, 'serializable'),
  'append-rr': (name) => new AppendChecker(name, 'repeatable-read'),
  register: (name) => new RegisterChecker(name),
  bank: (name) => new BankChecker(name),
  inserts: (name) => new InsertsChecker(name),
  session: (name) => new SessionChecker(name),
  visibility: (name) => new VisibilityChecker(name),
  schema: (name) => new SchemaChecker(name),
  tables: (name) => new TablesChecker(name),
};

/** Judges a whole history, each workload with its own checker. */
export class Judge {
  readonly #checkers = new Map<string, Readonly<{ checker: Checker; coverage: Coverage }>>();
  /** The workloads without a checker, and how many operations each had. */
  readonly #unknown = new Map<string, number>();
  #expected: readonly string[] = [];
  #ports: NonNullable<HistoryHeader['ports']> = {};

  /** Takes from the history's header which workloads should have run, and through which ports. */
  event(event: HistoryEvent): void {
    if (event.type !== 'history') return;
    this.#expected = event.workloads ?? [];
    this.#ports = event.ports ?? {};
  }

  add(operation: Operation): void {
    const { workload } = operation;
    let judging = this.#checkers.get(workload);
    if (judging === undefined) {
      const make = Object.hasOwn(CHECKERS, workload) ? CHECKERS[workload] : undefined;
      if (make === undefined) {
        this.#unknown.set(workload, (this.#unknown.get(workload) ?? 0) + 1);
        return;
      }
      judging = { checker: make(workload), coverage: new Coverage(this.#ports[workload]) };
      this.#checkers.set(workload, judging);
    }
    judging.checker.add(operation);
    judging.coverage.add(operation);
  }

  finish(): Verdict[] {
    const silent = this.#expected.filter((name) => !this.#checkers.has(name) && !this.#unknown.has(name));
    return [
      ...[...this.#checkers.values()].map(({ checker, coverage }) => coverage.judge(checker.finish())),
      ...silent.map((name) => notJudged(name, 0, 'it asked for nothing')),
      ...[...this.#unknown].map(([name, count]) => notJudged(name, count, 'there is no checker for it')),
    ].sort((a, b) => (a.workload < b.workload ? -1 : 1));
  }
}
