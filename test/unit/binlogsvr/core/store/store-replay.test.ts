import { describe, expect, it } from 'vitest';
import { instanceId } from '../../../../../base/brands.ts';
import { Prng } from '../../../../../base/prng.ts';
import { emptyCheckpoint, Ledger } from '../../../../../binlogsvr/core/store/ledger.ts';
import { GroupReplay } from '../../../../../binlogsvr/core/store/replay.ts';
import {
  type Content,
  encodeGroup,
  groupBytes,
  KIND,
  parseSegment,
} from '../../../../../binlogsvr/core/store/segment-format.ts';
import { FIRST_PLACE } from '../../../../../binlogsvr/core/store/segment-writer.ts';
import { B1 } from './log-store-values.ts';

const MARKER = 0x5a5b_5c5d;
const SECTOR = 512;
const SEEDS = Array.from({ length: 300 }, (_, i) => i + 1);

/** `ends` has the offset that follows each group, and its last sequence number. */
type Written = Readonly<{ file: Buffer; ends: readonly Readonly<{ offset: number; seq: number }>[] }>;

/** Writes five groups. Some values are copies of the file so far, so they hold records that look sound. */
function written(random: Prng): Written {
  const file = Buffer.alloc(128 * 1024);
  const ends = [];
  for (let offset = 0, seq = 0; ends.length < 5;) {
    const group = Array.from({ length: 1 + random.below(4) }, (): Content => {
      seq += 1;
      const length = random.below(2000);
      const payload = random.chance(1, 3) ? Buffer.from(file.subarray(0, length)) : random.bytes(length);
      return { kind: KIND.entry, seq, instance: instanceId(seq), ballot: B1, payload };
    });
    encodeGroup(file.subarray(offset), MARKER, { segment: 1, offset, position: offset }, group);
    offset += groupBytes(group);
    ends.push({ offset, seq });
  }
  return { file, ends };
}

function replayed(file: Buffer): Readonly<{ seq: number; lost: string | null }> {
  const ledger = new Ledger(emptyCheckpoint(FIRST_PLACE));
  const groups = new GroupReplay(ledger);
  for (const record of parseSegment(file, MARKER, 1, 0)) groups.take(record);
  return { seq: ledger.durableSeq, lost: groups.lost };
}

/** Turns some sectors between two offsets back into zeros, and returns whether that changed a byte. */
function loseSectors(file: Buffer, from: number, to: number, random: Prng): boolean {
  const before = Buffer.from(file.subarray(from, to));
  for (let at = from - (from % SECTOR); at < to; at += SECTOR) {
    if (random.chance(1, 3)) file.fill(0, Math.max(at, from), Math.min(at + SECTOR, to));
  }
  return !before.equals(file.subarray(from, to));
}

describe('the replay of a segment', () => {
  it('takes a last write with any of its sectors missing for a torn one, and keeps all earlier writes', () => {
    for (const seed of SEEDS) {
      const random = new Prng(seed);
      const { file, ends } = written(random);
      const [before, last] = [ends[3], ends[4]] as [Written['ends'][0], Written['ends'][0]];
      const torn = loseSectors(file, before.offset, last.offset, random);
      expect(replayed(file), `seed ${seed}`).toEqual({ seq: torn ? before.seq : last.seq, lost: null });
    }
  });

  it('notices any sector that is missing from an earlier write', () => {
    for (const seed of SEEDS) {
      const random = new Prng(seed);
      const { file, ends } = written(random);
      const group = random.below(4);
      const lost = loseSectors(file, ends[group - 1]?.offset ?? 0, ends[group]?.offset as number, random);
      expect(replayed(file).lost !== null, `seed ${seed}`).toBe(lost);
    }
  });
});
