/** Finds out since when a difference can have existed, and which masters have written its subject since. */
import {
  type CheckState,
  disputesIn,
  type Equality,
  type Finding,
  type Subject,
  subjectKey,
} from '../../base/check/check-state.ts';
import { rightNodes } from '../../base/check/repair-verdict.ts';
import type { WritersReply, WritersRequest } from '../../proto/binlogsvr-types.ts';
import { topicOf } from './findings.ts';
import { ANY, type Task } from './proof-queue.ts';

/** A transaction behind the position `after`, and up to `upTo`, may have caused the difference. */
export type Origin = Pick<Finding, 'writers' | 'tracedUpTo' | 'tracedIn'> & Readonly<{ after: number; upTo: number }>;

export type OriginsOptions = Readonly<{
  self: number;
  epoch: number;
  writers: (request: WritersRequest) => Promise<WritersReply>;
}>;

export class Origins {
  readonly #options: OriginsOptions;
  /** What this master has found equal, by the key of each subject. */
  readonly equal = new Map<string, Equality>();
  /** How far the log has been searched for each finding. That is stored only when it has shown something new. */
  readonly #searched = new Map<string, Readonly<{ from: number; upTo: number; subjects: readonly Subject[] }>>();

  constructor(options: OriginsOptions) {
    this.#options = options;
  }

  /** `task` has the statements on that subject which are not proved yet. `position` is that of the snapshot. */
  of(
    { groups, ...subject }: Subject & Pick<Finding, 'groups'>,
    task: Task | undefined,
    state: CheckState,
    position: number,
  ): Origin {
    const { self, epoch } = this.#options;
    const differing = groups.flatMap((group) => (group.includes(self) ? [] : group));
    const own = (after: number): Origin => ({
      after,
      upTo: position,
      writers: [self],
      tracedUpTo: position,
      tracedIn: epoch,
    });
    const isSame = (each: Subject): boolean => subjectKey(each) === subjectKey(subject);
    const since = differing.map((node) => task?.since.get(node) ?? ANY);
    if (task !== undefined && !since.includes(ANY)) {
      const after = Math.min(...since);
      // A later write may be the cause, unless the node has only caught up on a statement that others were repaired for.
      const upTo = state.repaired?.some(isSame) ? task.last : position;
      if (task.lastOfOthers <= after) return { ...own(after), upTo };
      const authors = [...task.authors].filter(([node, last]) => node !== 0 && last > after);
      const writers = authors.map(([node, last]) => writerOf(node, last, state));
      return { after, upTo, writers, tracedUpTo: after };
    }
    const repair = disputesIn(state.findings).some(isSame) ? undefined : state.repaired?.find(isSame);
    const known = [this.equal.get(subjectKey(subject)), repair?.equal, state.equal]
      .filter((each) => each !== undefined)
      .filter(({ nodes }) => groups.flat().every((node) => nodes.includes(node)));
    const after = Math.max(0, ...known.map((each) => each.position));
    const isOwn = known.some((each) => each.epoch === epoch);
    return isOwn ? own(after) : { after, upTo: position, writers: [], tracedUpTo: after };
  }

  /** A master that is right need not watch its own writes. */
  untraced({ findings }: CheckState): readonly Finding[] {
    const { self, epoch } = this.#options;
    const isRight = rightNodes(findings).includes(self);
    return disputesIn(findings).filter(
      ({ tracedIn, writers }) => tracedIn !== epoch || !(isRight || writers?.includes(self)),
    );
  }

  /** Searches some more of the log. `withParents` adds the tables that cascade into one. Returns what has changed. */
  async trace(
    finding: Finding,
    state: CheckState,
    withParents: (table: Subject) => Promise<readonly Subject[]>,
  ): Promise<Partial<Finding>> {
    const { schema, name, tracedUpTo: from = 0, groups } = finding;
    const begun = this.#searched.get(topicOf(finding));
    const { upTo: after, subjects } =
      begun?.from === from
        ? begun
        : { upTo: from, subjects: schema === '' ? [{ schema, name }] : await withParents({ schema, name }) };
    const { writers: found, upTo, isPurged, hasMore } = await this.#options.writers({ after, subjects });
    const writers = new Set([
      ...(finding.writers ?? []),
      ...found.map(({ node, position }) => writerOf(node, position, state)),
    ]);
    // If the log does not tell, it may have been any node that has been master, or was before the check began.
    if (isPurged || (writers.size === 0 && !hasMore)) {
      for (const node of groups.flat()) if (!state.wereEqual.includes(node)) writers.add(node);
      for (const node of state.masters) writers.add(node);
    }
    const isNews = writers.size !== finding.writers?.length || (!hasMore && finding.tracedIn !== this.#options.epoch);
    this.#searched.set(topicOf(finding), { from: isNews ? upTo : from, upTo, subjects });
    if (!isNews) return {};
    return {
      writers: [...writers].sort((a, b) => a - b),
      tracedUpTo: upTo,
      ...(hasMore ? {} : { tracedIn: this.#options.epoch }),
    };
  }

  forget({ findings }: CheckState): void {
    for (const topic of this.#searched.keys())
      if (!findings.some((each) => topicOf(each) === topic)) this.#searched.delete(topic);
  }
}

/** A master that has been cloned since that write, or has left, no longer stands for it. */
const writerOf = (node: number, position: number, { proof, leftAt }: CheckState): number =>
  position <= Math.max(proof?.nodes[node]?.clonedAt ?? 0, leftAt?.[node] ?? 0) ? 0 : node;
