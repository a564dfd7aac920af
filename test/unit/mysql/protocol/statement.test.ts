// Tests mysql/protocol/statement.ts.

import { describe, expect, it } from 'vitest';
import { encodeLenencBytes } from '../../../../mysql/lenenc.ts';
import { CAPABILITY } from '../../../../mysql/protocol/capabilities.ts';
import { parseChangeUser } from '../../../../mysql/protocol/change-user.ts';
import {
  encodeQueryFor,
  firstParameter,
  parseExecute,
  parsePrepared,
  queryTextAt,
  rewriteExecute,
  statementIdOf,
  withStatementId,
} from '../../../../mysql/protocol/statement.ts';

/** 17 | id 5 | no cursor | 1 */
const HEAD = Buffer.from([0x17, 5, 0, 0, 0, 0, 1, 0, 0, 0]);
const TYPES = Buffer.from([8, 0, 253, 0]);
const VALUES = Buffer.concat([Buffer.alloc(8, 1), encodeLenencBytes('abc')]);

describe('COM_STMT_EXECUTE', () => {
  it('is parsed with and without parameter types', () => {
    const first = Buffer.concat([HEAD, Buffer.from([0, 1]), TYPES, VALUES]);
    expect(parseExecute(first, 2, false)).toEqual({ statementId: 5, cursor: false, typesFlagAt: 11, types: TYPES });
    const again = Buffer.concat([HEAD, Buffer.from([0, 0]), VALUES]);
    const layout = parseExecute(again, 2, false);
    expect(layout.types).toBeNull();
    expect(rewriteExecute(again, layout, 9, TYPES)).toEqual(withStatementId(first, 9));
    expect(rewriteExecute(again, layout, 9, null)).toEqual(withStatementId(again, 9));
  });

  it.each([
    [[0, 1, 8, 0, 1, 0, 0, 0x80, 0, 0, 0, 0], '2147483649'],
    [[0, 1, 3, 0, 0xff, 0xff, 0xff, 0xff], '-1'],
    [[0, 1, 3, 0x80, 0xff, 0xff, 0xff, 0xff], '4294967295'],
    [[0, 1, 5, 0, 0, 0, 0, 0, 0, 0, 0x1c, 0x40], '7'],
    [[0, 1, 0xfd, 0, 2, 0x34, 0x32], '42'],
    [[1, 1, 8, 0], null],
  ])('gives the first parameter of %j as text', (bytes, text) => {
    const packet = Buffer.concat([HEAD, Buffer.from(bytes)]);
    const layout = parseExecute(packet, 1, false);
    expect(firstParameter(packet, layout, layout.types!)).toBe(text);
  });

  it('is parsed with a cursor and no parameters', () => {
    const packet = Buffer.from(HEAD);
    packet[5] = 1;
    expect(parseExecute(packet, 0, false)).toEqual({ statementId: 5, cursor: true, typesFlagAt: null, types: null });
  });

  it('has a count and named types with query attributes', () => {
    const named = Buffer.concat([
      Buffer.from([8, 0]),
      encodeLenencBytes(''),
      Buffer.from([8, 0]),
      encodeLenencBytes('trace'),
    ]);
    const packet = Buffer.concat([HEAD, Buffer.from([2, 0, 1]), named, Buffer.alloc(16)]);
    packet[5] = 8;
    expect(parseExecute(packet, 1, true)).toMatchObject({ typesFlagAt: 12, types: named });
    expect(parseExecute(HEAD, 0, true)).toMatchObject({ typesFlagAt: null });
  });

  it('is refused if it is too short', () => {
    const first = Buffer.concat([HEAD, Buffer.from([0, 1]), TYPES]);
    for (let length = 0; length < first.length; length += 1)
      expect(() => parseExecute(first.subarray(0, length), 2, false)).toThrow(/COM_STMT_EXECUTE/);
    expect(() => parseExecute(Buffer.concat([HEAD, Buffer.from([0, 2])]), 2, false)).toThrow(/types follow/);
  });
});

it('the answer to COM_STMT_PREPARE is parsed, and statement ids are replaced', () => {
  const packet = Buffer.from([0, 1, 2, 0, 0, 3, 0, 4, 0, 0, 0, 0]);
  expect(parsePrepared(packet)).toEqual({ statementId: 0x201, columns: 3, parameters: 4 });
  expect(statementIdOf(withStatementId(Buffer.from([0x19, 1, 0, 0, 0]), 77))).toBe(77);
  expect(() => statementIdOf(Buffer.from([0x19, 1]))).toThrow(/statement command/);
});

describe('the text of COM_QUERY', () => {
  it('is found without query attributes', () => {
    expect(queryTextAt(encodeQueryFor('SELECT 1', false), false)).toBe(1);
    expect(queryTextAt(encodeQueryFor('SELECT 1', true), true)).toBe(3);
  });

  it('is found behind query attributes of every length', () => {
    const attribute = (type: number): Buffer => Buffer.concat([Buffer.from([type, 0]), encodeLenencBytes('n')]);
    const packet = Buffer.concat([
      Buffer.from([3, 5, 1, 0b10000, 1]),
      ...[1, 8, 12, 254, 6].map(attribute),
      Buffer.from([9]),
      Buffer.alloc(8),
      Buffer.from([4, 0, 0, 0, 0]),
      encodeLenencBytes('text'),
      Buffer.from('SELECT 1'),
    ]);
    expect(packet.subarray(queryTextAt(packet, true)).toString()).toBe('SELECT 1');
    for (let length = 1; length < packet.length - 8; length += 1)
      expect(() => queryTextAt(packet.subarray(0, length), true), String(length)).toThrow(/query attributes/);
  });
});

it('COM_CHANGE_USER is parsed', () => {
  const capabilities =
    CAPABILITY.SECURE_CONNECTION | CAPABILITY.PLUGIN_AUTH | CAPABILITY.CONNECT_ATTRS | CAPABILITY.PROTOCOL_41;
  const attributes = Buffer.concat([encodeLenencBytes('k'), encodeLenencBytes('v')]);
  const packet = Buffer.concat([
    Buffer.from([0x11]),
    Buffer.from('app\0'),
    Buffer.from([3, 1, 2, 3]),
    Buffer.from('shop\0'),
    Buffer.from([255, 0]),
    Buffer.from('caching_sha2_password\0'),
    encodeLenencBytes(attributes),
  ]);
  expect(parseChangeUser(packet, capabilities)).toEqual({
    user: 'app',
    authResponse: Buffer.from([1, 2, 3]),
    database: 'shop',
    charset: 255,
    plugin: 'caching_sha2_password',
    attributes: { k: 'v' },
  });
  expect(parseChangeUser(packet.subarray(0, 14), capabilities)).toMatchObject({ charset: null, plugin: '' });
  expect(() => parseChangeUser(packet.subarray(0, 6), capabilities)).toThrow(/COM_CHANGE_USER/);
});
