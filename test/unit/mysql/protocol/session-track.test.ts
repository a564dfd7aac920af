// Tests mysql/protocol/session-track.ts.

import { describe, expect, it } from 'vitest';
import { encodeLenencBytes } from '../../../../mysql/lenenc.ts';
import { encodeTrackedOk, parseTrackedOk } from '../../../../mysql/protocol/session-track.ts';

const entry = (type: number, data: Buffer): Buffer => Buffer.concat([Buffer.from([type]), encodeLenencBytes(data)]);
const named = (...texts: readonly string[]): Buffer => Buffer.concat(texts.map((text) => encodeLenencBytes(text)));
const GTIDS = '3e11fa47-71ca-11e1-9e33-c80aa9429562:1-5';
const CHANGES = Buffer.concat([
  entry(0, named('autocommit', 'OFF')),
  entry(1, named('shop')),
  entry(2, named('1')),
  entry(3, Buffer.concat([Buffer.from([0]), named(GTIDS)])),
  entry(4, named('START TRANSACTION;')),
  entry(5, named('T_R_W_S_')),
  entry(77, named('?')),
]);
const HEAD = Buffer.from([0x00, 0xfc, 0x10, 0x27, 0xfe, 1, 2, 3, 4, 5, 6, 7, 8, 0x03, 0x40, 7, 0]);
const PACKET = Buffer.concat([HEAD, encodeLenencBytes('info'), encodeLenencBytes(CHANGES)]);

describe('an OK packet with session changes', () => {
  it('is read, 64-bit counts and unknown kinds included', () => {
    const ok = parseTrackedOk(PACKET);
    expect(ok).toMatchObject({ marker: 0, status: 0x4003, warnings: 7 });
    expect(ok.info.toString()).toBe('info');
    expect(ok.changes).toMatchObject([
      { kind: 'variable', name: 'autocommit', value: 'OFF' },
      { kind: 'schema', name: 'shop' },
      { kind: 'state' },
      { kind: 'gtids', text: GTIDS },
      { kind: 'characteristics', statements: 'START TRANSACTION;' },
      { kind: 'transaction', state: 'T_R_W_S_' },
      { kind: 'other' },
    ]);
  });

  it('is written back unchanged, with fewer changes, or without any for a client that does not track them', () => {
    const ok = parseTrackedOk(PACKET);
    expect(encodeTrackedOk(ok, true)).toEqual(PACKET);
    const fewer = encodeTrackedOk({ ...ok, changes: ok.changes.slice(1, 2) }, true);
    expect(parseTrackedOk(fewer).changes).toMatchObject([{ kind: 'schema', name: 'shop' }]);
    const none = encodeTrackedOk({ ...ok, changes: [] }, true);
    expect(parseTrackedOk(none)).toMatchObject({ status: 0x0003, changes: [] });
    const plain = encodeTrackedOk(ok, false);
    expect(plain.subarray(HEAD.length).toString()).toBe('\x04info');
    expect(plain.readUInt16LE(13)).toBe(0x0003);
  });

  it('without info ends after the warnings', () => {
    const bare = Buffer.from([0xfe, 0, 0, 2, 0, 0, 0]);
    expect(encodeTrackedOk(parseTrackedOk(bare), true)).toEqual(bare);
    expect(encodeTrackedOk(parseTrackedOk(bare), false)).toEqual(bare);
  });

  it('is refused or has fewer changes if it is truncated', () => {
    for (let length = 0; length < PACKET.length; length += 1) {
      const read = (): unknown => parseTrackedOk(PACKET.subarray(0, length));
      if (length === HEAD.length || length === HEAD.length + 5) expect(read).not.toThrow();
      else expect(read, String(length)).toThrow(/OK packet|session change/);
    }
  });
});
