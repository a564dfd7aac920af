/** Proves the replicas: it compares what a statement has defined, and at a switchover what a write can have made differ. */
import type { NodeId } from '../../base/brands.ts';
import {
  type CheckState,
  differingFrom,
  disputesIn,
  type Finding,
  groupOf,
  type ProofState,
  type Subject,
  type Unproved,
} from '../../base/check/check-state.ts';
import type { Attached } from '../../base/check/proof.ts';
import type { Clock } from '../../base/ports.ts';
import type { Comparison } from '../../compare/comparison.ts';
import { type NodeReader, Obstacle } from '../../compare/node-reader.ts';
import { riskyTablesOfCluster } from '../../compare/risky-tables.ts';
import type { Opened, Snapshot } from '../../compare/snapshot.ts';
import type { DefinitionsReply, ProofNews } from '../../proto/binlogsvr-types.ts';
import { EVERY_TABLE, ProofQueue, type Task } from './proof-queue.ts';
import { lossOf, type Records, takenOver, withClone, withMembers, withStart } from './proof-records.ts';

/** After a statement that computes no values, the definition and this many chunks of rows are enough. */
const SAMPLED_CHUNKS = 2;
/** A switchover has no time for a larger table that can differ without DDL, and leaves it to the pass. */
const RISKY_BYTES_MAX = 64 * 1024 * 1024;
/** A table that was locked or altered in every attempt is tried again after this time. */
const AGAIN_MS = 1_000;
const NAMED_MAX = 10;

export type ProverOptions = Readonly<{
  self: NodeId;
  epoch: number;
  definitions: (after: number) => Promise<DefinitionsReply>;
  /** Returns a comparison that begins with the first row. */
  compare: (subject: Subject) => Comparison;
  clock: Clock;
}>;

/** `nodes` have been in every snapshot of the comparison, and `position` is that of the first one. */
export type ProofWork = Readonly<{ task: Task; comparison: Comparison; nodes: Set<number>; position: number }>;

export class Prover {
  /** What binlogsvr has said last. */
  news: ProofNews = { definedAt: 0, unproved: [], demand: 0 };
  readonly #options: ProverOptions;
  #records: Records = {};
  /** The records with the clones and starts that `follow` has yet to take into account, or null if there are none. */
  #changed: Readonly<{ records: Records; hasOtherData: boolean }> | null = null;
  #queue: ProofQueue;
  /** What the stored state names, for the case that the log has purged those statements. */
  #noted: readonly Unproved[] = [];
  /** Each has the position of the last statement that it takes into account. */
  readonly #work = new WeakMap<Task, ProofWork & { last: number }>();
  /** The nodes that were put into the queue because a finding leaves them out, each with that finding's time. */
  readonly #placed = new Set<string>();
  /** The former masters that are in a difference. Each has its tasks for the risky tables, once those are known. */
  readonly #reviews = new Map<number, readonly Task[] | null>();
  /** The last DDL after which the subjects that differ were put into the queue. */
  #revisitedAt = 0;
  #risky: Readonly<{ tables: readonly Subject[]; definedAt: number }> | null = null;
  #demanded: Readonly<{ demand: number; tasks: readonly Task[]; nodes: readonly number[] }> = NO_DEMAND;

  constructor(options: ProverOptions) {
    this.#options = options;
    this.#queue = new ProofQueue(new Map(), options.epoch);
  }

  /** A switchover waits. */
  get isUrgent(): boolean {
    return this.news.demand !== 0;
  }

  get hasUnheard(): boolean {
    return this.#queue.heardUpTo < this.news.definedAt;
  }

  get state(): ProofState {
    const { unproved } = this.#queue;
    const subjects = unproved
      .slice(0, NAMED_MAX)
      .map(({ subject, rewrittenBytes }) => ({ ...subject, rewrittenBytes }));
    const authors = new Set(
      unproved.flatMap((task) =>
        [...task.authors].filter(([node, last]) => (task.since.get(node) ?? last) < last).map(([node]) => node),
      ),
    );
    const unreviewed = [...this.#reviews].flatMap(([node, tasks]) =>
      tasks === null || this.#awaits(tasks, [node]) ? node : [],
    );
    return {
      nodes: this.#current,
      subjects,
      count: unproved.length,
      authors: [...authors].sort((a, b) => a - b),
      ...(unreviewed.length > 0 && { unreviewed }),
    };
  }

  #awaits(tasks: readonly Task[], nodes: readonly number[]): boolean {
    return tasks.some((task) => this.taskOf(task.subject) === task && nodes.some((node) => task.since.has(node)));
  }

  /** The master is equal to itself in everything that has been defined. */
  get #current(): Records {
    const { self } = this.#options;
    const entries = Object.entries(this.#records).map(([id, record]) => {
      const upTo = Number(id) === self ? 0 : this.#queue.provedUpTo(Number(id));
      return [id, { ...record, upTo }] as const;
    });
    const own = Math.max(this.news.definedAt, ...entries.map(([, { upTo }]) => upTo));
    return Object.fromEntries(entries.map(([id, each]) => [id, Number(id) === self ? { ...each, upTo: own } : each]));
  }

  get isIdle(): boolean {
    return !this.isUrgent && !this.hasUnheard && this.news.unproved.length === 0 && this.#queue.isEmpty;
  }

  /** The demand of a switchover whose tables have all been compared, or 0. */
  get answered(): number {
    const { demand, tasks, nodes } = this.#demanded;
    return this.#awaits(tasks, nodes) ? 0 : demand;
  }

  taskOf(subject: Subject): Task | undefined {
    return this.#queue.taskOf(subject);
  }

  load(proof: ProofState | undefined): void {
    this.#noted = proof?.subjects ?? [];
    this.#changed = { records: proof?.nodes ?? {}, hasOtherData: true };
  }

  /** `end` is the end of the log. */
  cloned(node: number, donor: number, end: number): void {
    const records = withClone(this.#changed?.records ?? this.#current, node, donor, end);
    this.#changed = { records, hasOtherData: true };
  }

  /**
   * Takes what a node says about its mysqld. Returns true if nothing that was known of its data holds any longer. For the
   * writer of a difference any loss means that, because it may now be on the other side.
   */
  started(node: number, attached: Attached, end: number, isWriter: boolean): boolean {
    if ((this.#changed?.records ?? this.#records)[node]?.attachId === attached.id) return false;
    const { records = this.#current, hasOtherData = false } = this.#changed ?? {};
    const shown = lossOf(records[node], attached);
    const loss = shown === 'some' && isWriter ? 'all' : shown;
    this.#changed = {
      records: withStart(records, node, attached, loss, end),
      hasOtherData: hasOtherData || loss !== 'none',
    };
    return loss === 'all';
  }

  /** Takes the members that have data. Call this after `load`, `cloned` and `started`. */
  follow(members: readonly number[]): void {
    const before = this.#current;
    const { records: changed = before, hasOtherData = false } = this.#changed ?? {};
    const records = takenOver(withMembers(changed, members), this.#options.self);
    this.#changed = null;
    if (hasOtherData || Object.keys(records).join() !== Object.keys(before).join()) this.#restart(records);
    else this.#records = records;
  }

  #restart(records: Records): void {
    const { self, epoch } = this.#options;
    if (this.#queue.unproved.length > 0) this.#noted = this.state.subjects;
    this.#records = records;
    const replicas = Object.entries(records).filter(([id]) => Number(id) !== self);
    this.#queue = new ProofQueue(new Map(replicas.map(([id, { upTo }]) => [Number(id), upTo])), epoch);
    this.#placed.clear();
    for (const node of this.#reviews.keys()) this.#reviews.set(node, null);
    this.#demanded = NO_DEMAND;
  }

  /** Reads the statements that are new. */
  async hear(): Promise<void> {
    while (this.hasUnheard) {
      const { heardUpTo } = this.#queue;
      this.#queue.heard(await this.#options.definitions(heardUpTo), this.#noted);
      if (this.#queue.heardUpTo === heardUpTo) return;
    }
  }

  /** A node that was away when a difference was found has to be put on one of its sides. */
  place(findings: readonly Finding[], present: readonly number[]): void {
    for (const { schema, name, groups, at } of disputesIn(findings)) {
      const missing = [this.#options.self, ...present].filter((node) => groupOf(groups, node) === undefined);
      const keys = missing.map((node) => `${node} ${at} ${schema}.${name}`).filter((key) => !this.#placed.has(key));
      if (keys.length === 0 || present.length === 0) continue;
      for (const key of keys) this.#placed.add(key);
      this.#queue.request({ schema, name }, present);
    }
  }

  /** DDL may have dropped a table that differs, and its alarm should not wait for the pass. A sample shows that. */
  revisit(findings: readonly Finding[], present: readonly number[]): void {
    const { definedAt } = this.news;
    if (this.#revisitedAt === definedAt || present.length === 0) return;
    this.#revisitedAt = definedAt;
    for (const { schema, name } of disputesIn(findings)) {
      const subject = { schema, name };
      if (this.taskOf(subject) === undefined) this.#queue.request(subject, present, { bytes: 0 });
    }
  }

  /** A former master may have the only right rows of a risky table, and its repair for another one would replace them. */
  review({ findings, masters }: Pick<CheckState, 'findings' | 'masters'>): void {
    const { self } = this.#options;
    const differing = differingFrom(findings, self).filter((node) => node !== self && masters.includes(node));
    for (const node of this.#reviews.keys()) if (!differing.includes(node)) this.#reviews.delete(node);
    for (const node of differing) this.#reviews.getOrInsert(node, null);
  }

  #dueForReview(present: readonly number[]): readonly number[] {
    return present.filter((node) => this.#reviews.get(node) === null);
  }

  /** `present` are the replicas that could take part. */
  hasWorkFor(present: readonly number[]): boolean {
    const isDemanded = this.isUrgent && !this.hasNoRisk && this.#demanded.demand !== this.news.demand;
    if (!this.isUrgent || isDemanded) this.#endDemand();
    if (this.#dueForReview(present).length > 0) return true;
    return (isDemanded && present.length > 0) || this.#queue.hasWorkFor(present, this.#options.clock.now());
  }

  /** The list of risky tables still holds and is empty, so a demand needs no look at any mysqld. */
  get hasNoRisk(): boolean {
    return this.#risky?.definedAt === this.news.definedAt && this.#risky.tables.length === 0;
  }

  #endDemand(): void {
    for (const task of this.#demanded.tasks) this.#queue.withdraw(task);
    this.#demanded = NO_DEMAND;
  }

  /** A table that a statement has named may be gone by now, or may be spelled in another case in the dictionary. */
  async lookUp({ readers }: Opened): Promise<void> {
    const { named } = this.#queue;
    if (named.length === 0) return;
    const lists = readers.map((reader) => (named.includes(EVERY_TABLE) ? reader.tables() : reader.tablesAmong(named)));
    this.#queue.lookedUp(named, (await Promise.all(lists)).flat());
  }

  /** Puts the risky tables into the queue, if a switchover or the repair of a former master waits for them. */
  async takeDemand(snapshot: Snapshot): Promise<void> {
    await this.#takeSwitchover(snapshot);
    for (const node of this.#dueForReview(nodesOf(snapshot.readers))) {
      const tables = await this.#riskyTables(snapshot.readers[0]).catch((error: unknown) => {
        if (!(error instanceof Obstacle)) throw error;
        return [];
      });
      this.#reviews.set(
        node,
        tables.map((table) => this.#queue.request(table, [node], { bytes: RISKY_BYTES_MAX })),
      );
    }
  }

  async #riskyTables(master: NodeReader): Promise<readonly Subject[]> {
    const { definedAt } = this.news;
    if (this.#risky?.definedAt !== definedAt) this.#risky = { tables: await riskyTablesOfCluster(master), definedAt };
    return this.#risky.tables;
  }

  /** Asks for the small ones that were written lately, once for each switchover. */
  async #takeSwitchover({ readers: [master, ...replicas], damage }: Snapshot): Promise<void> {
    const { demand } = this.news;
    if (demand === 0 || this.#demanded.demand === demand) return;
    const nodes = replicas.map(({ node }) => node);
    try {
      const tables = await this.#riskyTables(master);
      // InnoDB opens a table to tell its last change, which could crash a damaged node.
      const asked = tables.length === 0 ? [] : [master, ...replicas].filter(({ node }) => !damage?.get(node)?.length);
      // A replica may have run a cascade that the master has not.
      const changed = (await Promise.all(asked.map((reader) => reader.changesAmong(tables)))).flat();
      const wanted = changed
        .filter(({ bytes }) => bytes <= RISKY_BYTES_MAX)
        .sort((a, b) => b.changedMsAgo - a.changedMsAgo);
      const requested = wanted.map(({ schema, name }) =>
        this.#queue.request({ schema, name }, nodes, { isLasting: false }),
      );
      const tasks = [...new Set(requested)];
      this.#demanded = { demand, tasks, nodes };
    } catch (error) {
      // The first master of this release has yet to create the procedure.
      if (!(error instanceof Obstacle)) throw error;
      this.#demanded = { ...NO_DEMAND, demand };
    }
  }

  next({ readers }: Snapshot, count: number): readonly Task[] {
    return this.#queue.next(nodesOf(readers), this.#options.clock.now(), count);
  }

  /** Continues the comparison of a task, unless its rows were rewritten or it has lost the nodes that need it. */
  workOn(task: Task, { readers, gtids }: Snapshot): ProofWork {
    const present = nodesOf(readers);
    let work = this.#work.get(task);
    const goesOn = work !== undefined && present.some((node) => work?.nodes.has(node) && task.since.has(node));
    if (work === undefined || !goesOn || task.beginsAnew) {
      const comparison = this.#options.compare(task.subject);
      work = { task, comparison, nodes: new Set(present), position: gtids.count(), last: task.last };
      this.#work.set(task, work);
      task.chunks = 0;
    } else if (work.last !== task.last) work.comparison.redefined();
    work.last = task.last;
    task.beginsAnew = false;
    for (const node of work.nodes) if (!present.includes(node)) work.nodes.delete(node);
    return work;
  }

  /** Takes a chunk of a comparison that is not done. Returns true if the statements need no more. */
  async isEnough({ task }: ProofWork, { readers, damage }: Snapshot): Promise<boolean> {
    task.chunks += 1;
    if (task.chunks !== SAMPLED_CHUNKS) return false;
    const undamaged = readers.find(({ node }) => !damage?.get(node)?.length);
    return (
      task.rewrittenBytes === 0 ||
      undamaged === undefined ||
      (await undamaged.present(task.subject)).bytes > task.rewrittenBytes
    );
  }

  /** What cannot be compared for good counts as done, because no switchover would be possible otherwise. */
  ended({ task, comparison, nodes }: ProofWork): void {
    const { skipped, readability, isAbsent } = comparison;
    this.#work.delete(task);
    if (skipped !== null && !skipped.lasting && readability.skipped === null)
      task.notBefore = this.#options.clock.now() + AGAIN_MS;
    else if (isAbsent) this.#queue.vanished(task);
    else this.#queue.compared(task, nodes);
  }
}

const NO_DEMAND = { demand: 0, tasks: [], nodes: [] };

const nodesOf = (readers: Opened['readers']): readonly number[] => readers.map(({ node }) => node);
