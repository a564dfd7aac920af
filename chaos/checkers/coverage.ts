import { isRead, isWrite } from '../history/effect.ts';
import type { Operation, Outcome } from '../history/event.ts';
import { portKind } from './checker.ts';
import type { Verdict } from './verdict.ts';

/** Makes sure that a verdict rests on enough operations. A checker alone would pass a history with hardly any. */
export class Coverage {
  readonly #ports: readonly string[];
  /** The kinds of ports that answered. */
  readonly #heard = new Set<string>();
  #reads = 0;
  #writes = 0;
  /** The outcome of the last query to each node's own mysqld, which is asked only at the end. */
  readonly #lastLooks = new Map<string, Outcome>();

  /** `ports` are the kinds of ports that the workload should have used. */
  constructor(ports: readonly string[] = []) {
    this.#ports = ports;
  }

  add(operation: Operation): void {
    const { port, outcome } = operation;
    if (portKind(port) === 'node') this.#lastLooks.set(port, outcome);
    if (outcome !== 'ok') return;
    const [read, write] = [isRead(operation), isWrite(operation)];
    if (read) this.#reads += 1;
    if (write) this.#writes += 1;
    if (read || write) this.#heard.add(portKind(port));
  }

  judge(verdict: Verdict): Verdict {
    const silent = [...this.#lastLooks].filter(([, outcome]) => outcome !== 'ok').map(([port]) => port);
    const dead = this.#ports.filter((kind) => !this.#heard.has(kind));
    // A workload that only queries the nodes themselves at the end has nothing to write.
    const writes = this.#ports.length === 0 || this.#ports.some((kind) => kind !== 'node');
    const unchecked = [
      ...verdict.unchecked,
      ...(writes && this.#writes === 0 ? ['no write was acknowledged'] : []),
      ...(this.#reads === 0 ? ['no read was answered'] : []),
      ...dead.map((kind) => `no answer through any ${kind} port`),
      ...(silent.length === 0 ? [] : [`no answer at the end from ${silent.join(', ')}`]),
    ];
    return { ...verdict, unchecked, valid: verdict.valid === true && unchecked.length > 0 ? null : verdict.valid };
  }
}

/** Returns the verdict for a workload that no checker judged. */
export const notJudged = (workload: string, operations: number, why: string): Verdict => ({
  workload,
  checks: 'nothing',
  valid: null,
  unchecked: [why],
  operations: { ok: 0, fail: 0, info: 0 },
  counts: {},
  anomalies: [],
  notes: { operations },
});
