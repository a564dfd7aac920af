/** Holds the state of the background check, and enters what comparisons, clones and the log have shown. */
import {
  type CheckState,
  checkStateOf,
  disputesIn,
  type Finding,
  isAlarm,
  type Subject,
  subjectKey,
  subjectText,
} from '../../base/check/check-state.ts';
import { type RepairVerdict, repairVerdict } from '../../base/check/repair-verdict.ts';
import type { Clock, Logger } from '../../base/ports.ts';
import { groupsOf } from '../../compare/compare.ts';
import type { Comparison, Mismatch } from '../../compare/comparison.ts';
import type { Readability } from '../../compare/readability.ts';
import { recordAlarms, recordUnproved } from './alarm-events.ts';
import { afterClone, followFaults, recentRepairs, withFault } from './faults.ts';
import { topicOf, withClone, withMismatch, withOutcome, withoutNode, withReadability } from './findings.ts';
import { Origins, type OriginsOptions } from './origins.ts';
import type { Task } from './proof-queue.ts';

export type LedgerOptions = OriginsOptions & Readonly<{ clock: Clock; log: Logger }>;

export class Ledger {
  #state = checkStateOf('');
  readonly #options: LedgerOptions;
  readonly #origins: Origins;

  constructor(options: LedgerOptions) {
    this.#options = options;
    this.#origins = new Origins(options);
  }

  get state(): CheckState {
    return this.#state;
  }

  /** Takes over what the last master has left. `members` are those that have data. */
  load(state: CheckState, members: readonly number[]): void {
    const { epoch } = this.#options;
    // A master that never ran the check is missing from `masters`, and could be any node.
    const anyNode = epoch > state.epoch + 1 && { masters: members, wereEqual: [] };
    this.#state = { ...state, epoch, stalled: '', ...anyNode };
  }

  /** Changes the state, and writes an event for each alarm that begins, changes or ends. */
  change(change: Partial<CheckState>): void {
    const { self, log } = this.#options;
    const before = this.#state;
    const after = { ...before, ...change };
    if (JSON.stringify(before) === JSON.stringify(after)) return;
    this.#state = after;
    recordAlarms(before, after, self, log);
    recordUnproved(before, after, log);
  }

  /** `task` has the statements on that subject which are not proved yet, and `position` is that of the snapshot. */
  found(subject: Subject, mismatch: Mismatch, task: Task | undefined, position: number): void {
    const { self: master, clock } = this.#options;
    const { aspect, isExact, values, what } = mismatch;
    const { findings, faults = [] } = this.#state;
    const wrong = [...values.keys()].find((node) => values.get(node) !== values.get(master)) ?? master;
    const groups = groupsOf(values);
    const { after, upTo, ...trace } = this.#origins.of({ ...subject, groups }, task, this.#state, position);
    const text = `node ${wrong}: ${what(master, wrong)}`;
    const finding: Finding = { ...subject, aspect, isExact, groups, master, ...trace, what: text, at: clock.wall() };
    const more = withMismatch(findings, finding);
    const sidesIn = (list: readonly Finding[]): string =>
      JSON.stringify(list.find((each) => topicOf(each) === topicOf(finding) && isAlarm(each))?.groups);
    // Each pass finds a known difference again. A full list may have left this one out.
    const isKnown = sidesIn(findings) !== undefined && sidesIn(findings) === sidesIn(more);
    const isFault = isAlarm(finding) && !isKnown;
    this.change({ findings: more, ...(isFault && { faults: withFault(faults, subjectText(subject), after, upTo) }) });
  }

  /** Takes a comparison that has ended, or has read enough. `position` is that of its first snapshot. */
  compared(comparison: Comparison, position: number): void {
    const { self, epoch, clock } = this.#options;
    const { subject, outcome, isDone } = comparison;
    let { findings } = this.#state;
    for (const [aspect, groups] of outcome) findings = withOutcome(findings, { ...subject, aspect }, groups, self);
    const shown = isDone ? readabilityOf(comparison) : null;
    if (shown !== null) findings = withReadability(findings, { ...subject, master: self, at: clock.wall() }, shown);
    this.change({ findings });
    const [nodes] = outcome.get(subject.schema === '' ? 'definition' : 'rows') ?? [];
    const isEqual = outcome.values().every(({ length }) => length === 1);
    if (comparison.isAbsent) this.#origins.equal.delete(subjectKey(subject));
    else if (nodes !== undefined && isEqual) this.#origins.equal.set(subjectKey(subject), { position, epoch, nodes });
  }

  cloned(node: number, donor: number, cloneId: number): void {
    const { findings, masters, wereEqual, clones } = this.#state;
    this.change({
      ...afterClone(this.#state, node, donor, this.#options.clock.wall()),
      findings: withClone(findings, node, donor),
      masters: masters.filter((each) => each !== node),
      wereEqual: wereEqual.filter((each) => each !== node),
      clones: { ...clones, [node]: cloneId },
    });
  }

  isWriter(node: number): boolean {
    return this.#state.findings.some(({ writers }) => writers?.includes(node));
  }

  /** The node has other data than was compared, although it has not been cloned. */
  forget(node: number): void {
    const { findings, masters, wereEqual } = this.#state;
    this.change({
      findings: withoutNode(findings, node),
      masters: masters.filter((each) => each !== node),
      wereEqual: wereEqual.filter((each) => each !== node),
    });
  }

  /** Takes the members that have data. `position` is the end of the log. */
  follow(members: readonly number[], position: number): void {
    for (const node of Object.keys(this.#state.proof?.nodes ?? {}).map(Number)) {
      if (members.includes(node)) continue;
      this.forget(node);
      const { leftAt, repaired, proof } = this.#state;
      const { [node]: _, ...nodes } = proof?.nodes ?? {};
      this.change({
        leftAt: { ...leftAt, [node]: position },
        proof: proof && { ...proof, nodes },
        repaired: repaired?.map((each) => ({ ...each, nodes: each.nodes.filter((id) => id !== node) })),
      });
    }
  }

  /** Searches the log for the masters that have written what differs. `withParents` adds the tables that cascade into one. */
  async trace(withParents: (table: Subject) => Promise<readonly Subject[]>): Promise<void> {
    this.#origins.forget(this.#state);
    for (const finding of this.#origins.untraced(this.#state)) {
      const news = await this.#origins.trace(finding, this.#state, withParents);
      this.change({ findings: this.#state.findings.map((each) => (each === finding ? { ...each, ...news } : each)) });
    }
  }

  /** Brings the records of faults and repairs up to date. `position` is the end of the log. */
  settle(position: number): void {
    const { self, clock } = this.#options;
    const { faults, findings } = this.#state;
    // An earlier release has found this difference, and has not said since when it exists.
    const [unrecorded] = faults?.at(-1)?.isActive ? [] : disputesIn(findings);
    if (unrecorded !== undefined)
      this.change({ faults: withFault(faults ?? [], subjectText(unrecorded), 0, position) });
    if (this.#state.faults === undefined) return;
    const repaired = recentRepairs(this.#state, clock.wall());
    this.change({ faults: followFaults(this.#state, this.#verdict, self, position), repaired });
  }

  get #verdict(): RepairVerdict {
    const { self, epoch } = this.#options;
    return repairVerdict(this.#state, { epoch, master: self, hasUnlogged: false });
  }
}

/** Says which nodes can read a table, or returns null if its comparison has ended too early to show that. */
function readabilityOf({
  outcome,
  readability,
  skipped,
}: Comparison): Pick<Readability, 'readable' | 'unreadable'> | null {
  const readAllRows = outcome.get('rows')?.flat();
  if (readAllRows !== undefined) return { readable: readAllRows, unreadable: [] };
  const wasHindered = skipped !== readability.skipped;
  return wasHindered || readability.unreadable.length === 0 ? null : readability;
}
