// Decides on the master whether full disks stop writes, and switches over if only its own disk is the problem.

import { blockingNodes, hasRoom, type NodeRoom, othersHaveRoom, type Room } from '../../base/disk-budget.ts';
import { reasonOf } from '../../base/errors.ts';
import type { Clock, Logger } from '../../base/ports.ts';
import type { AgentReport, SwitchoverOutcome } from '../../proto/binlogsvr-types.ts';
import { votersOf } from '../core/state/membership.ts';
import { pauseAt } from '../core/state/pause.ts';
import type { ReplicatedState } from '../core/state/state-types.ts';

const SWITCHOVER_MS = 30_000;
/** Equal disks fill together, but the replicas' a moment later. The pause doubles after each failed switchover. */
const PAUSE_MS = { first: 3_000, max: 600_000 };
const NONE: readonly number[] = [];

export type FullDisksPort = Readonly<{
  self: number;
  state: () => ReplicatedState;
  /** The other nodes that are connected. */
  peers: () => readonly number[];
  /** The best one comes first. */
  successors: () => readonly number[];
  switchover: (to: number, timeoutMs: number) => Promise<Pick<SwitchoverOutcome, 'accepted' | 'reason'>>;
  clock: Clock;
  log: Logger;
}>;

export class FullDisks {
  /** The nodes because of whose disks this master should refuse writes. */
  blocking = NONE;
  readonly #port: FullDisksPort;
  /** A node that has said nothing, such as a witness, counts as having room. */
  readonly #rooms = new Map<number, Room>();
  #leaveAt: number | null = null;
  #pauseMs = PAUSE_MS.first;
  #attempts = 0;
  #isLeaving = false;

  constructor(port: FullDisksPort) {
    this.#port = port;
  }

  heard(node: number, room: Room | '' | undefined): void {
    if (room && room !== 'ample') this.#rooms.set(node, room);
    else this.#rooms.delete(node);
  }

  isFuller(node: number): boolean {
    return this.#rooms.get(node) === 'full' && this.#rooms.get(this.#port.self) !== 'full';
  }

  /** Takes each report of this node's agent. */
  reported({ room, role, refusesWrites, stopping }: AgentReport): void {
    const { self, state, clock } = this.#port;
    if (role !== 'master')
      this.#rooms.clear(); // The other nodes report only to the master.
    else this.heard(self, room);
    const voters = this.#rooms.size === 0 ? [] : this.#voters();
    this.blocking = voters.length === 0 ? NONE : blockingNodes(self, voters);
    const shouldLeave = refusesWrites && room === 'full' && !stopping && othersHaveRoom(self, voters);
    if (!shouldLeave || pauseAt(state(), clock.wall()) !== null) this.#leaveAt = null;
    else if (!this.#isLeaving) {
      this.#leaveAt ??= clock.now() + this.#pauseMs;
      if (clock.now() >= this.#leaveAt) void this.#leave(voters);
    }
  }

  #voters(): readonly NodeRoom[] {
    const { self, state, peers } = this.#port;
    const up = new Set([self, ...peers()]);
    return votersOf(state().members).map(({ node }) => {
      const room = this.#rooms.get(node) ?? 'ample';
      // A lost connection frees no space.
      return { node, room: up.has(node) || room === 'full' ? room : null };
    });
  }

  async #leave(voters: readonly NodeRoom[]): Promise<void> {
    const { successors, switchover, log } = this.#port;
    const roomy = voters.filter(hasRoom).map(({ node }) => node);
    const able = successors().filter((node) => roomy.includes(node));
    const to = able[this.#attempts % able.length];
    if (to === undefined) return;
    this.#attempts += 1;
    this.#isLeaving = true;
    const { accepted, reason } = await switchover(to, SWITCHOVER_MS).catch((error: unknown) => ({
      accepted: false,
      reason: reasonOf(error),
    }));
    if (accepted) log.event('store', 'the master has switched over, because its disk is nearly full', { to });
    else log.warn('the master cannot switch over to a node with more disk space', { to, reason });
    this.#pauseMs = accepted ? PAUSE_MS.first : Math.min(PAUSE_MS.max, this.#pauseMs * 2);
    this.#leaveAt = null;
    this.#isLeaving = false;
  }
}
