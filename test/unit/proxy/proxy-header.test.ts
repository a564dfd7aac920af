// Tests both versions of the PROXY header.

import { describe, expect, it } from 'vitest';
import { PhxError } from '../../../base/errors.ts';
import { encodeProxyHeader, parseProxyHeader } from '../../../proxy/net/proxy-header.ts';
import { fuzz, MUTATIONS, SEED } from '../../fuzz/run.ts';

const V2 = '0d0a0d0a000d0a515549540a';
const hex = (text: string): Buffer => Buffer.from(text.replaceAll(' ', ''), 'hex');

/** Headers of HAProxy's specification and what they say. */
const GOOD: readonly (readonly [string, Buffer, { address: string; port: number } | null])[] = [
  ['v1, IPv4', Buffer.from('PROXY TCP4 192.0.2.7 192.0.2.1 51000 3306\r\n'), { address: '192.0.2.7', port: 51000 }],
  ['v1, IPv6', Buffer.from('PROXY TCP6 2001:db8::7 ::1 65535 0\r\n'), { address: '2001:db8::7', port: 65535 }],
  ['v1, unknown', Buffer.from('PROXY UNKNOWN ffff:f...f 1 2 3\r\n'), null],
  ['v1, unknown and nothing else', Buffer.from('PROXY UNKNOWN\r\n'), null],
  ['v2, IPv4', hex(`${V2} 21 11 000c c0000207 c0000201 c738 0cea`), { address: '192.0.2.7', port: 51000 }],
  [
    'v2, IPv6 and a TLV',
    hex(`${V2} 21 21 0029 ${'20010db8'}${'0'.repeat(22)}07 ${'0'.repeat(31)}1 c738 0cea 04 0002 0000`),
    { address: '2001:db8::7', port: 51000 },
  ],
  [
    'v2, IPv4 in IPv6',
    hex(`${V2} 21 21 0024 ${'0'.repeat(20)}ffffc0000207 ${'0'.repeat(31)}1 c738 0cea`),
    { address: '192.0.2.7', port: 51000 },
  ],
  ['v2, local', hex(`${V2} 20 00 0000`), null],
  ['v2, a Unix socket', hex(`${V2} 21 31 00d8 ${'00'.repeat(216)}`), null],
];

const BAD: readonly (readonly [string, Buffer, RegExp])[] = [
  ['a MySQL packet', hex('200000018da20a00'), /no PROXY header/],
  ['a port that is none', Buffer.from('PROXY TCP4 192.0.2.7 192.0.2.1 65536 3306\r\n'), /not understood/],
  ['an address of the other family', Buffer.from('PROXY TCP4 ::1 192.0.2.1 1 3306\r\n'), /not understood/],
  ['more than the header', Buffer.from('PROXY TCP4 192.0.2.7 192.0.2.1 1 2 3\r\n'), /not understood/],
  ['a line without end', Buffer.from(`PROXY TCP4 ${'1'.repeat(120)}`), /more than 107 bytes/],
  ['another version', hex(`${V2} 31 11 000c c0000207 c0000201 c738 0cea`), /version 3/],
  ['another command', hex(`${V2} 22 11 000c c0000207 c0000201 c738 0cea`), /command 2/],
  ['addresses that do not fit', hex(`${V2} 21 11 0008 c0000207 c0000201`), /cut off/],
  ['a header of 64 KiB', hex(`${V2} 21 11 ffff`), /the limit is 4096/],
  ['nothing', Buffer.alloc(0), /nothing/],
];

describe('PROXY header', () => {
  it.each(GOOD)('%s', (_, bytes, source) => {
    const rest = Buffer.from('what the client says');
    expect(parseProxyHeader(Buffer.concat([bytes, rest]))).toEqual({ kind: 'header', length: bytes.length, source });
    for (let cut = 1; cut < bytes.length; cut += 1) {
      expect(parseProxyHeader(bytes.subarray(0, cut)), `cut after ${cut} bytes`).toEqual({ kind: 'more' });
    }
  });

  it.each(BAD)('refuses %s', (_, bytes, reason) => {
    expect(parseProxyHeader(bytes)).toMatchObject({ kind: 'invalid', reason: expect.stringMatching(reason) as string });
  });

  it.each([
    ['192.0.2.7', '10.0.0.1'],
    ['2001:db8::7', '::'],
    ['::1', 'fe80::a:0:0:1'],
  ])('says of %s what is read from it', (address, to) => {
    const source = { address, port: 51000 };
    expect(parseProxyHeader(encodeProxyHeader(source, { address: to, port: 3306 }))).toMatchObject({ source });
  });

  it('carries no addresses if they are of different families', () => {
    const bytes = encodeProxyHeader({ address: '192.0.2.7', port: 1 }, { address: '::1', port: 2 });
    expect(parseProxyHeader(bytes)).toMatchObject({ kind: 'header', length: bytes.length, source: null });
  });

  it(`takes damaged input (seed ${SEED})`, { timeout: 3_600_000 }, () => {
    const run = (bytes: Uint8Array): void => {
      const result = parseProxyHeader(Buffer.from(bytes));
      if (result.kind === 'invalid') throw new PhxError('MYSQL_PROTOCOL', result.reason);
      if (result.kind === 'header' && result.length > bytes.length) throw new Error('a header longer than what came');
    };
    const tally = fuzz({ name: 'PROXY header', samples: GOOD.map(([, bytes]) => bytes), run }, SEED, MUTATIONS);
    expect(tally.refused).toBeGreaterThan(0);
    expect(tally.returned).toBeGreaterThan(0);
  });
});
