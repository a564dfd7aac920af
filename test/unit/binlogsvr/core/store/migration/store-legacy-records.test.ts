import { describe, expect, it } from 'vitest';
import { type Ballot, instanceId, nodeId } from '../../../../../../base/brands.ts';
import { CHOSEN_BALLOT } from '../../../../../../binlogsvr/core/paxos/types.ts';
import { seal } from '../../../../../../binlogsvr/core/store/bytes.ts';
import { decodeIdentity, encodeIdentity, IDENTITY_KEY } from '../../../../../../binlogsvr/core/store/identity.ts';
import {
  decodeCheckpoint,
  decodeEntry,
  decodeJournal,
  decodeLegacyBlock,
  decodeLogKey,
  encodeLogKey,
  findGap,
  fitsLegacySlot,
  type LegacyCheckpoint,
  type LegacySlot,
  legacyBallotIn,
  RECORD_CLASS,
} from '../../../../../../binlogsvr/core/store/migration/legacy-records.ts';
import {
  encodeCheckpoint,
  encodeEntry,
  encodeJournal,
  encodeLegacyBlock,
  slotOf,
} from '../../../../../support/fixtures/legacy-store.ts';

const entryKey = encodeLogKey(7, RECORD_CLASS.entry, 2 ** 40 + 3);
const journalKey = encodeLogKey(8, RECORD_CLASS.journal, 4);
const blockKey = encodeLogKey(64, RECORD_CLASS.block, 0);
const checkpointKey = encodeLogKey(64, RECORD_CLASS.checkpoint, 70);
const slots: LegacySlot[] = Array.from({ length: 64 }, (_, i) => ({
  seq: i + 2 ** 33,
  crc: 0xffff_ffff - i,
  length: i,
}));
const checkpoint: LegacyCheckpoint = {
  sealed: instanceId(64),
  seq: 70,
  promised: 515 as Ballot,
  open: [68, 70],
  meta: { founders: '[1,2,3]' },
  applied: { appliedIndex: instanceId(66), json: '{"x":1}' },
  base: null,
};
const identity = { format: 1, cluster: 'alpha', node: nodeId(3), storeId: 'id', createdWallMs: 5 };

/** Records exactly as format 1 wrote them. Every later release must decode them. */
const FIXED: readonly [string, Buffer, Buffer, string][] = [
  [
    'entry',
    entryKey,
    encodeEntry(entryKey, 515 as Ballot, Buffer.from('hi')),
    '4c0000000000000007010000010000000003 49eab6ae0000000000000002036869',
  ],
  [
    'promise',
    journalKey,
    encodeJournal(journalKey, { kind: 'promised', ballot: CHOSEN_BALLOT }),
    '4c0000000000000008020000000000000004 687226d201001fffffffffffff',
  ],
  [
    'fact',
    journalKey,
    encodeJournal(journalKey, { kind: 'meta', key: 'k', value: 'v' }),
    '4c0000000000000008020000000000000004 dfab8350025b226b222c2276225d',
  ],
];

describe('store records, format version 1', () => {
  it('round trips', () => {
    expect(decodeLogKey(entryKey)).toEqual({ position: 7, recordClass: 1, seq: 2 ** 40 + 3 });
    const record = encodeEntry(entryKey, CHOSEN_BALLOT, Buffer.from('value'));
    const entry = decodeEntry(entryKey, record);
    expect(entry).toMatchObject({ ballot: CHOSEN_BALLOT, slot: slotOf(2 ** 40 + 3, record) });
    expect(String(entry?.value)).toBe('value');
    const fact = { kind: 'meta', key: 'k', value: 'ä' } as const;
    expect(decodeJournal(journalKey, encodeJournal(journalKey, fact))).toEqual(fact);
    const promise = { kind: 'promised', ballot: 515 as Ballot } as const;
    expect(decodeJournal(journalKey, encodeJournal(journalKey, promise))).toEqual(promise);
    expect(decodeLegacyBlock(blockKey, encodeLegacyBlock(blockKey, slots))).toEqual(slots);
    expect(decodeCheckpoint(checkpointKey, encodeCheckpoint(checkpointKey, checkpoint))).toEqual(checkpoint);
    expect(decodeIdentity(encodeIdentity(identity))).toEqual(identity);
  });

  it.each(FIXED)('%s keeps its bytes', (_name, key, record, expected) => {
    expect(`${key.toString('hex')} ${record.toString('hex')}`).toBe(expected);
  });

  it('refuses any flipped bit, any cut, and the record of another key', () => {
    const cases: [Buffer, Buffer, (key: Uint8Array, record: Uint8Array) => unknown][] = [
      [entryKey, encodeEntry(entryKey, 515 as Ballot, Buffer.from('hello')), decodeEntry],
      [journalKey, encodeJournal(journalKey, { kind: 'promised', ballot: 515 as Ballot }), decodeJournal],
      [journalKey, encodeJournal(journalKey, { kind: 'meta', key: 'k', value: 'v' }), decodeJournal],
      [blockKey, encodeLegacyBlock(blockKey, slots), decodeLegacyBlock],
      [checkpointKey, encodeCheckpoint(checkpointKey, checkpoint), decodeCheckpoint],
      [IDENTITY_KEY, encodeIdentity(identity), (_key, record) => decodeIdentity(record)],
    ];
    for (const [key, record, decode] of cases) {
      expect(decode(key, record)).not.toBeNull();
      for (let bit = 0; bit < record.length * 8; bit += 1) {
        const changed = Buffer.from(record);
        changed[bit >> 3] = (changed[bit >> 3] as number) ^ (1 << (bit & 7));
        expect(decode(key, changed)).toBeNull();
      }
      for (let length = 0; length < record.length; length += 1) {
        expect(decode(key, record.subarray(0, length))).toBeNull();
      }
      if (key === IDENTITY_KEY) continue;
      for (let bit = 0; bit < key.length * 8; bit += 1) {
        const other = Buffer.from(key);
        other[bit >> 3] = (other[bit >> 3] as number) ^ (1 << (bit & 7));
        expect(decode(other, record)).toBeNull();
      }
    }
  });

  it('refuses a record of an unknown form, even with the right checksum', () => {
    const sealed = (key: Buffer, type: number, length: number): Buffer =>
      seal(key, Buffer.alloc(length).fill(type, 4, 5));
    expect(decodeEntry(entryKey, sealed(entryKey, 0, 13))?.value).toHaveLength(0);
    expect(decodeEntry(entryKey, sealed(entryKey, 0, 12))).toBeNull();
    expect(decodeEntry(entryKey, sealed(entryKey, 1, 20))).toBeNull();
    for (const [type, length] of [
      [1, 12],
      [1, 14],
      [0, 13],
      [3, 13],
    ] as const) {
      expect(decodeJournal(journalKey, sealed(journalKey, type, length))).toBeNull();
    }
    for (const length of [1027, 1029]) expect(decodeLegacyBlock(blockKey, sealed(blockKey, 0, length))).toBeNull();
    const longKey = Buffer.concat([checkpointKey, Buffer.alloc(1)]);
    expect(decodeLogKey(longKey)).toBeNull();
    expect(decodeCheckpoint(longKey, encodeCheckpoint(longKey, checkpoint))).toBeNull();
  });

  it('does not take a fact that is as long as a promise for one', () => {
    const fact = { kind: 'meta', key: 'k', value: '' } as const;
    expect(decodeJournal(journalKey, encodeJournal(journalKey, fact))).toEqual(fact);
  });

  it('tells the ballot of a damaged entry only if that can be one, and knows which value fits its slot', () => {
    const [ballot, value] = [515 as Ballot, Buffer.from('hello')];
    const record = encodeEntry(entryKey, ballot, value);
    const damaged = [
      record.subarray(0, 13),
      record.subarray(0, 12),
      Buffer.from(record).fill(1, 4, 5),
      Buffer.from(record).fill(255, 5, 6),
    ];
    expect(damaged.map(legacyBallotIn)).toEqual([ballot, null, null, null]);
    const slot = slotOf(2 ** 40 + 3, record);
    expect(fitsLegacySlot(slot, instanceId(7), ballot, value)).toBe(true);
    expect(fitsLegacySlot(slot, instanceId(7), 516 as Ballot, value)).toBe(false);
    expect(fitsLegacySlot({ ...slot, length: 4 }, instanceId(7), ballot, value)).toBe(false);
  });

  it('keys order by position, then class, then number', () => {
    const keys = [
      encodeLogKey(1, RECORD_CLASS.entry, 0),
      encodeLogKey(1, RECORD_CLASS.entry, 2 ** 33),
      encodeLogKey(1, RECORD_CLASS.checkpoint, 0),
      encodeLogKey(255, RECORD_CLASS.entry, 1),
      encodeLogKey(256, RECORD_CLASS.entry, 1),
      encodeLogKey(2 ** 32, RECORD_CLASS.entry, 1),
    ];
    expect(keys.toSorted(Buffer.compare)).toEqual(keys);
    expect(decodeLogKey(Buffer.from('F'))).toBeNull();
  });
});

describe('findGap', () => {
  it.each([
    [[4, 9], null],
    [[9, 11, 4, 12], null],
    [[9], 'acceptor record 4 is missing'],
    [[4, 9, 12], 'acceptor record 11 is missing'],
    [[4, 9, 11, 11], 'acceptor record 11 should not be there'],
    [[4, 7, 9], 'acceptor record 7 should not be there'],
    [[4], 'acceptor record 9 is missing'],
    [[], 'acceptor record 4 is missing'],
    [[4, 9, 11, 9_007_199_254_740_990], 'acceptor record 12 is missing'],
  ])('%j: %s', (seqs, gap) => {
    expect(findGap({ ...checkpoint, seq: 10, open: [4, 9] }, seqs)).toBe(gap);
  });
});

it('takes no key for one of the log if a byte of it is out of range', () => {
  const changed = (at: number, byte: number) => decodeLogKey(Buffer.from(entryKey).fill(byte, at, at + 1));
  const classes = Array.from({ length: 256 }, (_, byte) => byte).filter((byte) => changed(9, byte) !== null);
  expect(classes).toEqual(Object.values(RECORD_CLASS).sort());
  expect([0, 1, 10].map((at) => changed(at, 0xff))).toEqual([null, null, null]);
});
