// Makes a switchover wait until its successor has been compared with the master (docs/SAFETY.md, I13).

import { subjectText } from '../../base/check/check-state.ts';
import { unprovedText } from '../../base/check/proof.ts';
import type { RepairVerdict } from '../../base/check/repair-verdict.ts';
import type { Clock } from '../../base/ports.ts';
import { ruleHolds } from '../../base/rules.ts';
import { loggedCheck } from '../core/state/check-rule.ts';
import type { ReplicatedState } from '../core/state/state-types.ts';

/** Writes never stop making tables differ that can do so without DDL, so their comparison gets only this long. */
const WRITTEN_MS_MAX = 5_000;
/** While DDL goes on, the drain begins once the proof is at most this far behind. The drain stops the DDL. */
const BEHIND_MS_MAX = 1_000;

export type ProofPort = Readonly<{
  /** The ProofDesk. */
  desk: Readonly<{ demand(): Disposable; isAnswered: boolean }>;
  provedUpTo: (node: number) => number;
  verdict: () => RepairVerdict;
  /** The nodes that differ from the master, and are not known to be right. */
  rivals: () => readonly number[];
}>;

type Port = ProofPort &
  Readonly<{
    clock: Clock;
    state: () => ReplicatedState;
    /** Waits until the condition holds or the deadline has passed, and returns whether it holds. */
    until: (holds: () => boolean, deadline: number) => Promise<boolean>;
  }>;

/** The nodes that could take over if they were proved, and those that could after a repair. */
export type Hopes = Readonly<{ trusted: readonly number[]; suspect: readonly number[] }>;

/** It lasts for one switchover. Meanwhile the check works without rests. */
export class ProofWait implements Disposable {
  /** At some time of the wait, only a repair could bring a successor. */
  hasSeenRepair = false;
  readonly #p: Port;
  readonly #demand: Disposable;
  /** The position that the first wait has asked for. */
  #wanted = 0;

  constructor(port: Port) {
    this.#p = port;
    this.#demand = port.desk.demand();
  }

  /** Waits while writes go on. It ends early if no node can be hoped for, or if `isOff` says so. */
  async beforeDrain(hopes: () => Hopes, deadline: number, isOff: () => boolean): Promise<void> {
    const { clock, state, desk, until } = this.#p;
    if (!ruleHolds('switchover-waits-for-the-proof')) return;
    const isOver = (): boolean => isOff() || this.#isHopeless(hopes());
    const check = loggedCheck(state());
    const writtenBy = check.off === '' && check.proof !== undefined ? clock.now() + WRITTEN_MS_MAX : 0;
    for (let began = Number.NEGATIVE_INFINITY; clock.now() - began > BEHIND_MS_MAX && clock.now() < deadline;) {
      began = clock.now();
      this.#wanted = state().definedAt;
      const isDone = (): boolean =>
        (desk.isAnswered || clock.now() >= writtenBy) && hopes().trusted.some((node) => this.isClose(node));
      await until(() => isDone() || isOver(), deadline);
    }
    this.#wanted ||= state().definedAt;
  }

  /** The node is proved as far as `beforeDrain` has asked. */
  isClose(node: number): boolean {
    return this.#p.provedUpTo(node) >= this.#wanted || !ruleHolds('switchover-waits-for-the-proof');
  }

  /** Returns why that node may not take over yet, or ''. */
  objection(node: number): string {
    if (this.isClose(node)) return '';
    return `${lacks(this.#p.state(), node)}. The comparison goes on; to wait longer for it, use phxsql switchover ${node} --timeout 3600`;
  }

  /** Says what becomes of the nodes that differ, as a sentence, or returns ''. */
  get outlook(): string {
    const verdict = this.#p.verdict();
    if (verdict.kind === 'equal') return '';
    return verdict.kind === 'operator'
      ? `. Nothing is repaired by itself, because ${verdict.why}. phxsql status says what to do`
      : '. The cluster is repairing that, so try again when phxsql status shows no difference';
  }

  [Symbol.dispose](): void {
    this.#demand[Symbol.dispose]();
  }

  #isHopeless({ trusted, suspect }: Hopes): boolean {
    if (trusted.length > 0) return false;
    const isRepaired = suspect.length > 0 && ['pending', 'repair'].includes(this.#p.verdict().kind);
    this.hasSeenRepair ||= isRepaired;
    return !isRepaired;
  }
}

/** Returns why that node may not take over after the statements up to this moment, or ''. */
export function lateObjection({ provedUpTo }: ProofPort, state: ReplicatedState, node: number): string {
  if (provedUpTo(node) >= state.definedAt || !ruleHolds('transfer-needs-the-proof')) return '';
  return `${lacks(state, node)}. Try again when no DDL runs`;
}

function lacks(state: ReplicatedState, node: number): string {
  const { proof, stalled } = loggedCheck(state);
  const what = proof?.count ? unprovedText(proof.subjects.map(subjectText), proof.count) : 'the last DDL';
  return `node ${node} has not been compared with the master in ${what}${stalled === '' ? '' : ` (${stalled})`}`;
}
