import type { Operation } from '../history/event.ts';
import { at, type Checker, isInteger, malformed, Tally } from './checker.ts';
import { Findings, type Verdict } from './verdict.ts';

/**
 * Checks that no read, through any port, sees money made or lost. `open` [accounts, balance of each] happens once.
 * `transfer` [from, to, amount] moves money in one transaction. `read` returns the balances of all accounts in order,
 * from one statement or one snapshot.
 */
export class BankChecker implements Checker {
  readonly #workload: string;
  readonly #tally = new Tally();
  readonly #findings = new Findings();
  #accounts = 0;
  #total = 0;
  #reads = 0;
  /** Reads that ended before `open` did. They should not exist, and are judged once the total is known. */
  readonly #early: Operation[] = [];

  constructor(workload: string) {
    this.#workload = workload;
  }

  add(operation: Operation): void {
    const { f, outcome } = operation;
    this.#tally.add(outcome);
    if (f === 'open') {
      const [accounts, each] = integers(operation, operation.input, 'open [accounts, balance]');
      this.#accounts = accounts ?? 0;
      this.#total = this.#accounts * (each ?? 0);
      for (const read of this.#early.splice(0)) this.#judge(read);
      return;
    }
    if (f !== 'read' || outcome !== 'ok') return;
    if (this.#accounts === 0) this.#early.push(operation);
    else this.#judge(operation);
  }

  #judge(operation: Operation): void {
    const { output, port, process, completed } = operation;
    const balances = integers(operation, output, 'read [balance, …]');
    this.#reads += 1;
    const by = (): string => `process ${process} through ${port} at ${at(completed)}`;
    if (balances.length !== this.#accounts) {
      this.#findings.add('wrong-accounts', () => `${by()} read ${balances.length} accounts, not ${this.#accounts}`);
      return;
    }
    const total = balances.reduce((sum, each) => sum + each, 0);
    if (total !== this.#total) {
      this.#findings.add(
        'wrong-total',
        () => `${by()} read ${total} in all, not ${this.#total}: ${balances.join(' ')}`,
      );
    }
    if (balances.some((each) => each < 0)) {
      this.#findings.add('negative-balance', () => `${by()} read a negative balance: ${balances.join(' ')}`);
    }
  }

  finish(): Verdict {
    if (this.#early.length > 0)
      this.#findings.add('no-accounts', () => 'balances were read, and no account was opened');
    return this.#findings.verdict({
      workload: this.#workload,
      checks: 'bank: the same total in every read, no account overdrawn',
      operations: this.#tally.counts,
      notes: { reads: this.#reads, accounts: this.#accounts },
    });
  }
}

function integers(operation: Operation, value: unknown, wanted: string): readonly number[] {
  if (Array.isArray(value) && value.every(isInteger)) return value as number[];
  throw malformed(operation, wanted);
}
