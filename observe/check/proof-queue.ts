/** Keeps the subjects in which some node has yet to be compared with the master. It does no I/O. */
import { type Subject, subjectKey, type Unproved } from '../../base/check/check-state.ts';
import { OBJECT_KINDS } from '../../mysqld/accounts/describe-procedure.ts';
import type { DefinitionsReply, LoggedStatement } from '../../proto/binlogsvr-types.ts';

/** One round looks up at most this many names. */
const NAMES_MAX = 250;
/** A table gives way to the others after this many chunks. */
const CHUNKS_IN_TURN = 6;
/** As a size, it asks for all rows. As a position, it holds back no node's proof. */
export const ANY = Number.MAX_SAFE_INTEGER;

/** It stands for the statements that the log has purged, until the tables have been listed. */
export const EVERY_TABLE: Subject = { schema: '', name: 'any table' };
const OBJECTS: readonly Subject[] = OBJECT_KINDS.map((name) => ({ schema: '', name }));

export type Task = {
  subject: Subject;
  /** The nodes that have yet to be compared, each with the position before its first statement. */
  readonly since: Map<number, number>;
  /** The masters that have run those statements, each with the position of its last one. */
  readonly authors: Map<number, number>;
  /** The position of the last statement, and of the last one before this master's epoch. */
  last: number;
  lastOfOthers: number;
  rewrittenBytes: number;
  /** The rows that a comparison has read so far may have changed since. */
  beginsAnew: boolean;
  /** Something other than a switchover has asked for it. */
  isLasting: boolean;
  /** It is known to exist, under this spelling. */
  isLookedUp: boolean;
  /** The chunks that have been read since the last statement. */
  chunks: number;
  notBefore: number;
};

const holdsProof = ({ since }: Task): boolean => since.values().some((position) => position !== ANY);

export class ProofQueue {
  /** The position up to which the statements are known. */
  heardUpTo: number;
  /** How far each replica was proved when this queue began. */
  readonly #start: ReadonlyMap<number, number>;
  readonly #epoch: number;
  /** The newest is last. */
  readonly #tasks = new Map<string, Task>();
  /** The tables that have vanished since the last statements were heard. One of the next may have renamed them. */
  readonly #vanished = new Map<string, Task>();

  constructor(start: ReadonlyMap<number, number>, epoch: number) {
    this.#start = start;
    this.#epoch = epoch;
    this.heardUpTo = Math.min(ANY, ...start.values());
  }

  get isEmpty(): boolean {
    return this.#tasks.size === 0;
  }

  provedUpTo(node: number): number {
    let upTo = Math.max(this.heardUpTo, this.#start.get(node) ?? 0);
    for (const { since } of this.#tasks.values()) upTo = Math.min(upTo, since.get(node) ?? ANY);
    return upTo;
  }

  /** The tasks for statements. Those that need all rows come first. */
  get unproved(): readonly Task[] {
    return [...this.#tasks.values().filter(holdsProof)].sort((a, b) => b.rewrittenBytes - a.rewrittenBytes);
  }

  taskOf(subject: Subject): Task | undefined {
    return this.#tasks.get(subjectKey(subject));
  }

  /** `noted` is what the last master had yet to compare, which matters if the log has purged those statements. */
  heard({ statements, upTo, isPurged }: DefinitionsReply, noted: readonly Unproved[]): void {
    if (isPurged) {
      const position = (statements[0]?.position ?? upTo + 1) - 1;
      const lost = { rewrittenBytes: 0, position, master: 0, epoch: 0 };
      for (const subject of [EVERY_TABLE, ...OBJECTS]) this.#take({ ...lost, subjects: [subject] }, this.heardUpTo);
      for (const { rewrittenBytes, ...subject } of noted.filter(({ schema }) => schema !== ''))
        this.#take({ ...lost, subjects: [subject], rewrittenBytes }, this.heardUpTo);
    }
    for (const each of statements) {
      if (each.subjects.length > 0) this.#take(each);
      else for (const subject of OBJECTS) this.#take({ ...each, subjects: [subject] });
    }
    this.heardUpTo = upTo;
    this.#vanished.clear();
  }

  /** A statement with several tables may exchange their names, so each inherits what the others still lack. */
  #take({ subjects, rewrittenBytes, position, master, epoch }: LoggedStatement, after = position - 1): void {
    const own = blank(EVERY_TABLE);
    for (const [node, upTo] of this.#start) if (upTo < position) own.since.set(node, Math.max(after, upTo));
    if (own.since.size === 0) return;
    own.authors.set(master, position);
    Object.assign(own, { rewrittenBytes, last: position, lastOfOthers: epoch === this.#epoch ? 0 : position });
    for (const key of subjects.map(subjectKey)) {
      for (const earlier of [this.#tasks.get(key), this.#vanished.get(key)]) if (earlier) merge(own, earlier);
    }
    for (const subject of subjects) {
      const task = this.#add(subject, own, subject.schema === '' && subject !== EVERY_TABLE);
      task.beginsAnew ||= rewrittenBytes > 0 || subjects.length > 1;
    }
  }

  /** Has these nodes compared in a subject which no statement has asked for, in all rows if it has at most `bytes`. */
  request(subject: Subject, nodes: readonly number[], { isLasting = true, bytes = ANY } = {}): Task {
    const task = this.taskOf(subject) ?? this.#add(subject, blank(subject), true);
    for (const node of nodes) task.since.set(node, task.since.get(node) ?? ANY);
    task.isLasting ||= isLasting;
    return Object.assign(task, { rewrittenBytes: Math.max(task.rewrittenBytes, bytes), beginsAnew: true });
  }

  /** Takes back a request that is not lasting, unless something else needs the comparison too. */
  withdraw(task: Task): void {
    if (!holdsProof(task) && !task.isLasting) this.#remove(task);
  }

  #add(subject: Subject, more: Task, isLookedUp: boolean): Task {
    const task = this.taskOf(subject) ?? blank(subject);
    merge(task, more);
    this.#tasks.delete(subjectKey(subject));
    this.#tasks.set(subjectKey(subject), Object.assign(task, { isLookedUp, chunks: 0, notBefore: 0 }));
    return task;
  }

  /** The names that the caller should look up in the dictionary now. */
  get named(): readonly Subject[] {
    const tasks = [...this.#tasks.values().filter(({ isLookedUp }) => !isLookedUp)];
    return tasks.slice(-NAMES_MAX).map(({ subject }) => subject);
  }

  /** Takes the tables that exist among `named`, as the dictionary spells them. For EVERY_TABLE, those are all. */
  lookedUp(named: readonly Subject[], found: readonly Subject[]): void {
    const folded = (subject: Subject): string => subjectKey(subject).toLowerCase();
    const spellings = Map.groupBy(found, folded);
    for (const subject of named) {
      const task = this.taskOf(subject);
      if (task === undefined || task.isLookedUp) continue;
      const alike = subject === EVERY_TABLE ? found : (spellings.get(folded(subject)) ?? []);
      if (alike.some((each) => subjectKey(each) === subjectKey(subject))) task.isLookedUp = true;
      else {
        this.vanished(task);
        for (const table of alike) this.#add(table, task, true);
      }
    }
  }

  hasWorkFor(present: readonly number[], now: number): boolean {
    return this.#tasks.values().some((task) => isReady(task, present, now));
  }

  /**
   * The task that has had the fewest turns comes first, so that a large table keeps no other waiting, and among those the
   * newest. Tables of its schema follow if they have yet to begin.
   */
  next(present: readonly number[], now: number, count: number): readonly Task[] {
    const ready = [...this.#tasks.values().filter((task) => task.isLookedUp && isReady(task, present, now))];
    const [first, ...others] = ready.reverse().sort((a, b) => turnOf(a) - turnOf(b));
    if (first === undefined) return [];
    const alike = others.filter(({ subject, chunks }) => chunks === 0 && subject.schema === first.subject.schema);
    return [first, ...alike].slice(0, count);
  }

  /** These nodes have taken part in the whole comparison. */
  compared(task: Task, nodes: Iterable<number>): void {
    for (const node of nodes) task.since.delete(node);
    task.chunks = 0;
    if (task.since.size === 0) this.#remove(task);
  }

  /** No node that is present has the table. One that is away will drop or rename it too. */
  vanished(task: Task): void {
    this.#remove(task);
    this.#vanished.set(subjectKey(task.subject), task);
  }

  #remove(task: Task): void {
    if (this.taskOf(task.subject) === task) this.#tasks.delete(subjectKey(task.subject));
  }
}

const blank = (subject: Subject): Task => ({
  subject,
  since: new Map(),
  authors: new Map(),
  last: 0,
  lastOfOthers: 0,
  rewrittenBytes: 0,
  beginsAnew: false,
  isLasting: false,
  isLookedUp: false,
  chunks: 0,
  notBefore: 0,
});

function merge(task: Task, more: Task): void {
  for (const [node, position] of more.since) task.since.set(node, Math.min(position, task.since.get(node) ?? ANY));
  for (const [node, position] of more.authors) task.authors.set(node, Math.max(position, task.authors.get(node) ?? 0));
  task.last = Math.max(task.last, more.last);
  task.lastOfOthers = Math.max(task.lastOfOthers, more.lastOfOthers);
  task.rewrittenBytes = Math.max(task.rewrittenBytes, more.rewrittenBytes);
}

const turnOf = ({ chunks }: Task): number => Math.floor(chunks / CHUNKS_IN_TURN);

const isReady = ({ since, notBefore }: Task, present: readonly number[], now: number): boolean =>
  notBefore <= now && present.some((node) => since.has(node));
