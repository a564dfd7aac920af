import { deepStrictEqual } from 'node:assert';
import { expect, it } from 'vitest';
import { type Ballot, instanceId } from '../../../../../base/brands.ts';
import { Prng } from '../../../../../base/prng.ts';
import { CHOSEN_BALLOT } from '../../../../../binlogsvr/core/paxos/types.ts';
import { type CheckpointPlan, emptyCheckpoint, Ledger } from '../../../../../binlogsvr/core/store/ledger.ts';
import { KIND, type Kind, type Slot } from '../../../../../binlogsvr/core/store/segment-format.ts';
import { FIRST_PLACE } from '../../../../../binlogsvr/core/store/segment-writer.ts';
import type { PurgePoint, SavedState } from '../../../../../binlogsvr/core/store/store-port.ts';

const blocksIn = (instance: number): number => instance - (instance % 64);

/** Feeds a ledger, and keeps beside it what the ledger must say. Unlike the ledger it forgets no slot. */
class Model {
  ledger = new Ledger(emptyCheckpoint(FIRST_PLACE));
  readonly slots = new Map<number, Slot>();
  readonly meta = new Map<string, string>();
  promised = 0;
  seq = 0;
  settled = 0;
  sealed = 0;
  applied: SavedState | null = null;
  base: PurgePoint | null = null;
  segment = 1;
  checkpointedSegment = 1;
  plan: CheckpointPlan | null = null;

  get appliedIndex(): number {
    return this.applied?.appliedIndex ?? 0;
  }

  get purged(): number {
    return this.base?.appliedIndex ?? 0;
  }

  note(kind: Kind, instance: number, ballot: number, json: unknown = null): void {
    const isVote = kind === KIND.entry || kind === KIND.promise;
    const seq = isVote || kind === KIND.meta ? ++this.seq : 0;
    const slot = { ...this.ledger.end, segment: this.segment, length: 1, crc: 0 };
    const payload = Buffer.from(JSON.stringify(json));
    this.ledger.note({ kind, seq, instance: instanceId(instance), ballot: ballot as Ballot, payload }, slot);
    if (isVote && ballot !== CHOSEN_BALLOT) this.promised = Math.max(this.promised, ballot);
    if ((kind === KIND.entry || kind === KIND.damaged) && instance > this.settled) this.slots.set(instance, slot);
  }

  moveBase(index: number, json: string): void {
    const appliedIndex = instanceId(index);
    const base = { appliedIndex, json, formatDescription: '' };
    this.note(KIND.base, 0, 0, base);
    if (index <= this.purged) return;
    this.base = base;
    if (index > this.appliedIndex) this.applied = { appliedIndex, json };
    this.settled = Math.max(this.settled, index);
    this.sealed = Math.max(this.sealed, blocksIn(index));
  }

  apply(index: number, json: string): void {
    const state = { appliedIndex: instanceId(index), json };
    let missing = this.appliedIndex + 1;
    while (this.slots.has(missing)) missing += 1;
    deepStrictEqual(this.ledger.takeApplied(state), missing <= index ? missing : null);
    if (index >= this.appliedIndex && index < missing) this.applied = state;
  }

  planCheckpoint(): CheckpointPlan {
    const plan = this.ledger.planCheckpoint();
    const sealed = blocksIn(this.appliedIndex);
    const blocks = [];
    for (let last = this.sealed + 64; last <= sealed; last += 64) {
      const instances = Array.from({ length: 64 }, (_, i) => last - 63 + i);
      const slots = instances.map((instance) => (instance > this.purged ? this.slots.get(instance) : null));
      blocks.push({ last, slots, laterSegment: this.#oldestSegmentAbove(last, this.ledger.end.segment) });
    }
    deepStrictEqual(plan.blocks, blocks);
    deepStrictEqual(new Map(plan.checkpoint.open), this.#slotsAbove(sealed));
    this.settled = Math.max(this.settled, sealed);
    this.plan = plan;
    return plan;
  }

  noteCheckpoint(plan: CheckpointPlan): void {
    this.ledger.noteCheckpoint(plan);
    this.sealed = Math.max(this.sealed, plan.checkpoint.sealed);
    this.checkpointedSegment = plan.checkpoint.end.segment;
    this.plan = null;
  }

  check(): void {
    const { ledger } = this;
    for (const field of ['promised', 'settled', 'sealed', 'applied', 'base', 'meta'] as const) {
      deepStrictEqual({ [field]: ledger[field] }, { [field]: this[field] });
    }
    deepStrictEqual(ledger.durableSeq, this.seq);
    deepStrictEqual(ledger.live, this.#slotsAbove(this.sealed));
    deepStrictEqual(ledger.oldestOpenSegment, this.#oldestSegmentAbove(this.sealed, this.checkpointedSegment));
    deepStrictEqual(ledger.isEmpty, this.promised === 0 && this.base === null && this.slots.size === 0);
  }

  #slotsAbove(last: number): Map<number, Slot> {
    return new Map([...this.slots].filter(([instance]) => instance > Math.max(last, this.purged)));
  }

  #oldestSegmentAbove(last: number, atMost: number): number {
    return Math.min(atMost, ...[...this.#slotsAbove(last).values()].map(({ segment }) => segment));
  }
}

function step(model: Model, random: Prng, turn: number): void {
  const near = (...marks: readonly number[]): number => Math.max(1, random.pick(marks) + random.below(4) - 1);
  const ballot = random.chance(1, 3) ? CHOSEN_BALLOT : 1 + random.below(10 + turn);
  const { appliedIndex, settled, purged, plan } = model;
  const json = `turn ${turn}`;
  if (random.chance(1, 3)) model.segment += 1;
  random.pick([
    () => model.note(random.pick([KIND.entry, KIND.damaged, KIND.repair]), near(settled, appliedIndex + 70), ballot),
    () => model.note(KIND.entry, near(settled, appliedIndex), ballot),
    () => model.note(KIND.promise, 0, 1 + random.below(10 + turn)),
    () => {
      const key = random.pick(['a', 'b']);
      model.note(KIND.meta, 0, 0, [key, json]);
      model.meta.set(key, json);
    },
    () => {
      const last = appliedIndex + random.below(100);
      for (let i = appliedIndex + 1; i <= last; i += 1) if (!model.slots.has(i)) model.note(KIND.entry, i, ballot);
      model.apply(last, json);
    },
    () => model.apply(near(appliedIndex), json),
    () => model.moveBase(near(purged, purged, settled, appliedIndex, appliedIndex + 130), json),
    () => (plan === null ? model.planCheckpoint() : model.noteCheckpoint(plan)),
    () => {
      if (plan !== null) model.noteCheckpoint(plan);
      const last = model.planCheckpoint();
      model.noteCheckpoint(last);
      model.check();
      model.ledger = new Ledger(JSON.parse(JSON.stringify(last.checkpoint)));
    },
  ])();
}

it('a ledger agrees with its model through random records, snapshots, checkpoints and restarts', () => {
  for (let seed = 1; seed <= 60; seed += 1) {
    const random = new Prng(seed);
    const model = new Model();
    const run = (): void => {
      for (let turn = 0; turn < 30; turn += 1) {
        step(model, random, turn);
        model.check();
      }
    };
    expect(run, `seed ${seed}`).not.toThrow();
  }
});
