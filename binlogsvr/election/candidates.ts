// Tracks on the master how far each possible successor lags.

import type { InstanceId, MonoMs, NodeId } from '../../base/brands.ts';
import type { Clock } from '../../base/ports.ts';
import type { View } from '../../proto/binlogsvr-types.ts';
import type { Progress } from '../peers/peer-transport.ts';
import { differingNodes } from '../state/check-rule.ts';
import { isElectable } from '../state/membership.ts';
import type { Applied, ReplicatedState } from '../state/state-types.ts';
import { AppendTimes } from './append-times.ts';
import { ExcusedLag } from './excused-lag.ts';

/** Older progress reports are ignored. One comes with every report of an agent (200 ms). */
export const PROGRESS_MS_MAX = 2_000;
/** A master that has not said for this long that it is slow is either well again or gone. */
const SLOW_MS_MAX = 10_000;
/** After a large transaction is applied here, another node's agent needs this long to measure its progress in it. */
const LOOK_MS = 1_000;

export type CandidatesPort = Readonly<{
  self: NodeId;
  clock: Clock;
  state: () => ReplicatedState;
  send: (to: NodeId, message: Progress) => void;
  /** Returns this node's own progress report. */
  own: () => Omit<Progress, 'kind'>;
}>;

/** The node that could take over soonest, its lag, and the time it needs to catch up (null if not known yet). */
export type Candidate = Readonly<{ node: NodeId; lagMs: number; catchUpMs: number | null }>;

/** Returns why the node could not be elected if the master died now, or '' if it only has to catch up. */
export function candidacy(view: View): string {
  const { agent, agentAlive, voting, membership, needsClone } = view;
  if (!voting) return 'its store does not vote';
  if (agent === null || !agentAlive) return 'its agent does not report';
  if (agent.role !== 'replica') return `it is ${agent.role}`;
  if (needsClone !== '') return needsClone;
  if (!agent.ioRunning || !agent.sqlRunning) return 'its replication is not running';
  return membership?.standRefusal ?? '';
}

/**
 * Tracks the lag of the nodes that could take over from this master. Each node reports how much of the log its MySQL
 * has executed. The master turns that into a time by its own clock, so a log that is behind counts as lag too.
 */
export class Candidates {
  readonly #p: CandidatesPort;
  readonly #times = new AppendTimes();
  readonly #excused = new ExcusedLag();
  /** The last transaction that came in chunks. */
  #large: Readonly<{ instance: InstanceId; at: MonoMs }> | null = null;
  readonly #words = new Map<NodeId, Readonly<{ word: Progress; at: MonoMs }>>();

  constructor(port: CandidatesPort) {
    this.#p = port;
  }

  applied({ instance, value, transactions }: Applied): void {
    if (transactions.length === 0) return;
    const at = this.#p.clock.now();
    this.#times.applied(instance, at);
    if (value.kind === 'append' && value.items.some((item) => item.kind === 'part' && !item.first)) {
      this.#large = { instance, at };
    }
  }

  /** True if a large transaction lies after the index `executed`. */
  hasLargeBeyond(executed: InstanceId): boolean {
    return this.#large !== null && this.#large.instance > executed;
  }

  /** The agent of this node reported. */
  reported(slow = false): void {
    const { self, send, state, own } = this.#p;
    const { master, members } = state();
    if (master !== 0 && master !== self) send(master as NodeId, { kind: 'progress', ...own() });
    if (master !== self || !slow) return;
    for (const { node } of members) if (node !== self) send(node, { kind: 'progress', ...own(), slow });
  }

  get masterIsSlow(): boolean {
    const heard = this.#words.get(this.#p.state().master as NodeId);
    return heard?.word.slow === true && this.#p.clock.now() - heard.at < SLOW_MS_MAX;
  }

  heard(from: NodeId, word: Progress): void {
    const at = this.#p.clock.now();
    this.#words.set(from, { word, at });
    this.#excused.reported(from, this.#times.lagMs(word.executed, at), word.heldUp === true || word.refusal !== '', at);
  }

  /** The least-lagged candidate's lag, without the part that is no reason to delay commits. */
  lagToReduceMs(): number | null {
    const least = this.least();
    return least === null ? null : this.#excused.unexcused(least.node, least.lagMs);
  }

  /**
   * The least-lagged node that may be elected; null: there is none, or this node is not the master. A node that differs
   * from the master counts only if there is no other.
   */
  least(): Candidate | null {
    const { self, clock, state } = this.#p;
    const { master, open, members } = state();
    if (!open || master !== self) return null;
    const now = clock.now();
    const all: Candidate[] = [];
    for (const member of members) {
      const heard = this.#words.get(member.node);
      if (member.node === self || !isElectable(member) || heard === undefined) continue;
      const { word, at } = heard;
      if (now - at > PROGRESS_MS_MAX || word.refusal !== '') continue;
      const lagMs = this.#times.lagMs(word.executed, at);
      // An estimate from before the node could have seen a large transaction does not include it.
      const knows = !this.hasLargeBeyond(word.executed) || at - (this.#large?.at ?? at) > LOOK_MS;
      const catchUpMs = knows ? word.catchUpMs : null;
      all.push({ node: member.node, lagMs, catchUpMs });
    }
    const differing = differingNodes(state());
    const rank = ({ node }: Candidate): number => Number(differing.includes(node));
    return all.sort((a, b) => rank(a) - rank(b) || a.lagMs - b.lagMs)[0] ?? null;
  }
}
