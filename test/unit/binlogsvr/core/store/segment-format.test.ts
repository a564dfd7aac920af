import { crc32 } from 'node:zlib';
import { describe, expect, it } from 'vitest';
import { type Ballot, instanceId } from '../../../../../base/brands.ts';
import { decodeJson, getU64, putU64, seal } from '../../../../../binlogsvr/core/store/bytes.ts';
import {
  type Block,
  blockKey,
  decodeBlock,
  encodeBlock,
  repairKey,
} from '../../../../../binlogsvr/core/store/index-format.ts';
import {
  ballotIn,
  type Content,
  encodeGroup,
  fitsSlot,
  groupBytes,
  HEADER_BYTES,
  KIND,
  type Kind,
  parseRecord,
  parseSegment,
  type Slot,
} from '../../../../../binlogsvr/core/store/segment-format.ts';
import { entry, MARKER } from './segment-records.ts';

const hex = (bytes: number, value: number): string => value.toString(16).padStart(2 * bytes, '0');
const crcOf = (digits: string, seed = 0): string => hex(4, crc32(Buffer.from(digits, 'hex'), seed));

function* withOneBitFlipped(bytes: Buffer): Generator<Readonly<{ at: number; changed: Buffer }>> {
  for (let bit = 0; bit < 8 * bytes.length; bit += 1) {
    const changed = Buffer.from(bytes);
    changed[bit >> 3] = (changed[bit >> 3] as number) ^ (1 << (bit & 7));
    yield { at: bit >> 3, changed };
  }
}

describe('a record of a segment', () => {
  const START = { segment: 77, offset: 1000, position: 2 ** 35 + 2 ** 31 };
  const RECORD = { ...entry(2 ** 33 + 2 ** 31, 'hello'), seq: 2 ** 34 + 5, ballot: (2 ** 40 + 3) as Ballot };

  function encoded(records: readonly Content[], start = START): Readonly<{ bytes: Buffer; slots: Slot[] }> {
    const bytes = Buffer.alloc(groupBytes(records), 0xee);
    return { bytes, slots: encodeGroup(bytes, MARKER, start, records) };
  }
  const parsed = (bytes: Buffer) => parseRecord(bytes, 0, START.segment, START.offset);

  it('has the bytes that format 3 describes, and is read back from them', () => {
    const records = Object.values(KIND).map((kind) => ({ ...RECORD, kind, payload: Buffer.alloc(kind - 1, 'x') }));
    const { bytes, slots } = encoded(records);
    let back = 0;
    for (const [i, record] of records.entries()) {
      const { kind, seq, instance, ballot, payload } = record;
      const { length } = payload;
      const [offset, position, last] = [START.offset + back, START.position + back, i === records.length - 1];
      const body = hex(8, instance) + hex(8, ballot) + payload.toString('hex');
      const head = [
        hex(1, kind),
        hex(1, +last),
        hex(4, length),
        hex(4, back),
        hex(8, position),
        hex(8, seq),
        crcOf(body),
      ].join('');
      const seed = (MARKER + START.segment * 0x9e37_79b1 + offset) % 2 ** 32;
      expect(bytes.toString('hex', back, back + HEADER_BYTES + length)).toBe(
        hex(4, MARKER) + crcOf(head, seed) + head + body,
      );
      const slot = { segment: START.segment, offset, position, length, crc: Number.parseInt(crcOf(body), 16) };
      expect(slots[i]).toEqual(slot);
      expect(parseRecord(bytes, back, START.segment, offset)).toEqual({
        ...record,
        slot,
        group: START.position,
        last,
        intact: true,
      });
      back += HEADER_BYTES + length;
    }
  });

  it('is no record with a flipped bit or a cut in its head, and is not intact with one in its body', () => {
    const { bytes } = encoded([RECORD]);
    for (const { at, changed } of withOneBitFlipped(bytes)) {
      expect(parsed(changed)?.intact, `byte ${at}`).toBe(at < 38 ? undefined : false);
    }
    for (let length = 0; length < bytes.length; length += 1) {
      expect(parsed(bytes.subarray(0, length))?.intact).toBe(length < HEADER_BYTES ? undefined : false);
    }
  });

  it('may have no payload and end its file', () => {
    expect(parsed(encoded([entry(1, '')]).bytes)?.intact).toBe(true);
  });

  it('is no record in another place, or if its kind is unknown', () => {
    const { bytes } = encoded([RECORD]);
    expect(parseRecord(bytes, 0, START.segment + 1, START.offset)).toBeNull();
    expect(parseRecord(bytes, 0, START.segment, START.offset + 1)).toBeNull();
    for (const kind of [0, 7, 255]) expect(parsed(encoded([{ ...RECORD, kind: kind as Kind }]).bytes)).toBeNull();
  });

  it('is found right behind a stray marker, and is not looked for inside a value', () => {
    const place = (offset: number) => ({ segment: 1, offset, position: offset });
    // The value is a record that would be sound just where it lies.
    const payload = Buffer.concat([Buffer.alloc(60), encoded([entry(9)], place(4 + HEADER_BYTES + 60)).bytes]);
    const { bytes } = encoded([{ ...entry(1), payload }, entry(2)], place(4));
    const file = Buffer.concat([bytes.subarray(0, 4), bytes, Buffer.alloc(500)]);
    expect([...parseSegment(file, MARKER, 1, 0)].map(({ instance }) => instance)).toEqual([1, 2]);
  });

  it('fits its slot only with its own instance, ballot and value', () => {
    const slot = encoded([RECORD]).slots[0] as Slot;
    const { instance, ballot, payload } = RECORD;
    expect(fitsSlot(slot, instance, ballot, payload)).toBe(true);
    expect(fitsSlot(slot, instanceId(instance + 1), ballot, payload)).toBe(false);
    expect(fitsSlot(slot, instance, (ballot + 1) as Ballot, payload)).toBe(false);
    expect(fitsSlot(slot, instance, ballot, Buffer.from('hallo'))).toBe(false);
    expect(fitsSlot({ ...slot, length: 6 }, instance, ballot, payload)).toBe(false);
  });

  it('tells its ballot unless that is cut or too large', () => {
    const header = encoded([RECORD]).bytes.subarray(0, HEADER_BYTES);
    expect([header, header.subarray(0, -1), Buffer.alloc(HEADER_BYTES, 0xff)].map(ballotIn)).toEqual([
      RECORD.ballot,
      null,
      null,
    ]);
  });
});

describe('a block of the index', () => {
  const slots = Array.from({ length: 64 }, (_, i) =>
    i < 3 ? null : { segment: i, offset: 100 + i, position: 2 ** 36 + i, length: 200 + i, crc: 0xffff_ff00 + i },
  );
  const block: Block = { last: instanceId(2 ** 32 + 128), slots, laterSegment: 41 };

  it('has the bytes that format 3 describes, and is read back from them', () => {
    const key = `49${hex(8, block.last)}00`;
    const digitsOf = (slot: Slot): string =>
      hex(4, slot.segment) + hex(4, slot.offset) + hex(8, slot.position) + hex(4, slot.length) + hex(4, slot.crc);
    const body = hex(4, 41) + slots.map((slot) => (slot === null ? hex(24, 0) : digitsOf(slot))).join('');
    expect(blockKey(block.last).toString('hex')).toBe(key);
    expect(repairKey(block.last).toString('hex')).toBe(`49${hex(8, block.last)}01`);
    expect(encodeBlock(block).toString('hex')).toBe(crcOf(key + body) + body);
    expect(decodeBlock(block.last, new Uint8Array(encodeBlock(block)))).toEqual(block);
  });

  it('is refused with a flipped bit, with another length and under another key', () => {
    const bytes = encodeBlock(block);
    const taken = withOneBitFlipped(bytes).find(({ changed }) => decodeBlock(block.last, changed) !== null);
    expect(taken?.at).toBeUndefined();
    for (const length of [bytes.length - 1, bytes.length + 1]) {
      expect(decodeBlock(block.last, seal(blockKey(block.last), Buffer.concat([bytes], length)))).toBeNull();
    }
    expect(decodeBlock(instanceId(128), bytes)).toBeNull();
    expect(() => encodeBlock({ ...block, slots: slots.slice(1) })).toThrow('63 instances');
  });
});

describe('what the formats share', () => {
  it('stores every safe number that is not negative, and no other', () => {
    const bytes = Buffer.alloc(12);
    for (const value of [0, 2 ** 31, 2 ** 32 - 1, 2 ** 32, Number.MAX_SAFE_INTEGER]) {
      putU64(bytes, value, 4);
      expect([bytes.readBigUInt64BE(4), getU64(bytes, 4)]).toEqual([BigInt(value), value]);
    }
    for (const value of [-1, 0.5, 2 ** 53, Number.NaN]) expect(() => putU64(bytes, value, 4)).toThrow('store number');
  });

  it('takes a checksum without a body for damage', () => {
    const key = Buffer.from('K');
    expect(decodeJson(key, seal(key, Buffer.alloc(4)))).toBeNull();
  });
});
