import { describe, expect, it } from 'vitest';
import { type Ballot, instanceId } from '../../../../../base/brands.ts';
import { CHOSEN_BALLOT } from '../../../../../binlogsvr/core/paxos/types.ts';
import {
  CHECKPOINT_BYTES,
  CHECKPOINT_INSTANCES,
  CHECKPOINT_OTHER_RECORDS,
  emptyCheckpoint,
  Ledger,
} from '../../../../../binlogsvr/core/store/ledger.ts';
import { KIND, type Kind, type Slot } from '../../../../../binlogsvr/core/store/segment-format.ts';
import { FIRST_PLACE } from '../../../../../binlogsvr/core/store/segment-writer.ts';
import { B1, B2 } from './log-store-values.ts';

type Noted = Readonly<{ kind?: Kind; ballot?: Ballot; json?: unknown; segment?: number; length?: number }>;

const newLedger = (): Ledger => new Ledger(emptyCheckpoint(FIRST_PLACE));
const applyUpTo = (ledger: Ledger, index: number): number | null =>
  ledger.takeApplied({ appliedIndex: instanceId(index), json: '{}' });

/** Notes the next record, by default an entry, and returns its slot. */
function note(ledger: Ledger, instance: number, noted: Noted = {}): Slot {
  const { kind = KIND.entry, ballot = B1, json = null, segment = ledger.end.segment, length = 10 } = noted;
  const slot = { ...ledger.end, segment, length, crc: 7 };
  const payload = Buffer.from(JSON.stringify(json));
  ledger.note({ kind, seq: ledger.durableSeq + 1, instance: instanceId(instance), ballot, payload }, slot);
  return slot;
}

describe('Ledger', () => {
  it('seals whole blocks of what is applied, and lists the newest record of each other instance', () => {
    const ledger = newLedger();
    for (let i = 1; i <= 130; i += 1) note(ledger, i);
    const five = note(ledger, 5, { ballot: B2 });
    const open = note(ledger, 129, { ballot: B2 });
    note(ledger, 0, { kind: KIND.meta, json: ['k', 'v'] });
    expect(applyUpTo(ledger, 129)).toBeNull();
    const plan = ledger.planCheckpoint();
    expect(plan.blocks.map(({ last }) => last)).toEqual([64, 128]);
    expect(plan.blocks[0]?.slots[4]).toEqual(five);
    expect(plan.checkpoint).toMatchObject({ sealed: 128, seq: 133, promised: B2, meta: { k: 'v' }, end: ledger.end });
    expect(plan.checkpoint.open).toEqual([
      [129, open],
      [130, expect.anything()],
    ]);
    ledger.noteCheckpoint(plan);
    expect(ledger.sealed).toBe(128);
    expect([...ledger.live.keys()]).toEqual([129, 130]);
    expect(ledger.checkpointUseful).toBe(false);
  });

  it('keeps the sealed slots readable while the checkpoint is written, and takes only the promise of a late record', () => {
    const ledger = newLedger();
    const first = note(ledger, 1);
    for (let i = 2; i <= 64; i += 1) note(ledger, i);
    applyUpTo(ledger, 64);
    const plan = ledger.planCheckpoint();
    note(ledger, 1, { ballot: B2 });
    const later = note(ledger, 65);
    expect(ledger.live.get(instanceId(1))).toEqual(first);
    ledger.noteCheckpoint(plan);
    expect([...ledger.live]).toEqual([[65, later]]);
    expect(ledger.promised).toBe(B2);
  });

  it('tells each block the oldest segment that later instances need', () => {
    const ledger = newLedger();
    note(ledger, 100, { segment: 2 });
    for (let i = 1; i <= 192; i += 1) if (i !== 100) note(ledger, i, { segment: 3 + Math.floor(i / 64) });
    applyUpTo(ledger, 192);
    expect(ledger.planCheckpoint().blocks.map(({ laterSegment }) => laterSegment)).toEqual([2, 5, 6]);
  });

  it('a checkpoint is due by instances, by bytes and by other records', () => {
    const byInstances = newLedger();
    for (let i = 1; i <= CHECKPOINT_INSTANCES; i += 1) note(byInstances, i);
    expect(byInstances.checkpointDue).toBe(false);
    applyUpTo(byInstances, CHECKPOINT_INSTANCES);
    expect(byInstances.checkpointDue).toBe(true);

    const byBytes = newLedger();
    note(byBytes, 1, { length: CHECKPOINT_BYTES / 2 });
    expect(byBytes.checkpointDue).toBe(false);
    note(byBytes, 2, { length: CHECKPOINT_BYTES / 2 });
    expect(byBytes.checkpointDue).toBe(true);

    const byOthers = newLedger();
    for (let i = 1; i <= CHECKPOINT_OTHER_RECORDS; i += 1) note(byOthers, 0, { kind: KIND.promise });
    expect(byOthers.checkpointDue).toBe(false);
    note(byOthers, 0, { kind: KIND.promise, ballot: B2 });
    expect(byOthers.checkpointDue).toBe(true);
    byOthers.noteCheckpoint(byOthers.planCheckpoint());
    expect(byOthers.checkpointDue).toBe(false);
    expect(byOthers.promised).toBe(B2);
  });

  it('a state beyond what is there does not count', () => {
    const ledger = newLedger();
    note(ledger, 1);
    note(ledger, 3, { ballot: CHOSEN_BALLOT });
    expect(applyUpTo(ledger, 3)).toBe(2);
    expect(ledger.applied).toBeNull();
  });
});
