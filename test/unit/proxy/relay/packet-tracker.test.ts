// Tests proxy/relay/packet-tracker.ts.

import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { CAPABILITY } from '../../../../mysql/protocol/capabilities.ts';
import { encodePacket } from '../../../../mysql/protocol/packet.ts';
import { PacketTracker } from '../../../../proxy/relay/packet-tracker.ts';
import { GREETING, LOGIN, OK, saysNow } from '../fakes.ts';

function loggedIn(): PacketTracker {
  const tracker = new PacketTracker();
  tracker.fromServer(GREETING);
  tracker.fromClient(LOGIN);
  tracker.fromServer(OK);
  return tracker;
}

function withFlags(flags: number): Buffer {
  const login = Buffer.from(LOGIN);
  login.writeUInt32LE((login.readUInt32LE(4) | flags) >>> 0, 4);
  return login;
}

describe('PacketTracker', () => {
  it('allows a packet of ours only when the server spoke last and nothing is under way', () => {
    const tracker = new PacketTracker();
    expect(saysNow(tracker)).toBeNull();
    tracker.fromServer(GREETING);
    expect(saysNow(tracker)).toBeNull(); // the client has not said what it speaks
    tracker.fromClient(LOGIN);
    expect(saysNow(tracker)).toBeNull();
    tracker.fromServer(OK);
    expect(saysNow(tracker)).toBe(0);
    tracker.fromClient(encodePacket(Buffer.from('\x03commit'), 0));
    expect(saysNow(tracker)).toBeNull(); // its outcome is unknown
  });

  it.each([
    ['TLS', CAPABILITY.SSL],
    ['zlib', CAPABILITY.COMPRESS],
    ['zstd', CAPABILITY.ZSTD_COMPRESSION_ALGORITHM],
  ])('stays silent on %s', (_name, flag) => {
    const tracker = new PacketTracker();
    tracker.fromServer(GREETING);
    tracker.fromClient(withFlags(flag));
    tracker.fromServer(OK);
    expect(tracker.opaque).toBe(true);
    expect(saysNow(tracker)).toBeNull();
  });

  it.each([CAPABILITY.COMPRESS, CAPABILITY.ZSTD_COMPRESSION_ALGORITHM])('sees a login before compression', (flag) => {
    const tracker = new PacketTracker();
    tracker.fromServer(GREETING);
    tracker.fromClient(withFlags(flag));
    tracker.fromServer(encodePacket(Buffer.from([1, 4]), 2));
    expect([tracker.mayBeIn, tracker.letIn]).toEqual([false, false]);
    tracker.fromClient(encodePacket(Buffer.from('password'), 3));
    tracker.fromServer(encodePacket(OK.subarray(4), 4));
    expect([tracker.letIn, tracker.state]).toEqual([true, null]);
  });

  it('stays silent when the first packet is short, garbage or of an old client', () => {
    const old = Buffer.from(LOGIN);
    old.writeUInt32LE(0, 4);
    for (const first of [
      LOGIN.subarray(0, 20),
      Buffer.from('GET / HTTP/1.1\r\nHost: somewhere.example\r\n\r\n'),
      old,
    ]) {
      const tracker = new PacketTracker();
      tracker.fromServer(GREETING);
      tracker.fromClient(first);
      tracker.fromServer(OK);
      expect(saysNow(tracker)).toBeNull();
    }
  });

  it('knows when the login is through, however the bytes are cut', () => {
    const authSwitch = encodePacket(Buffer.from('\xfecaching_sha2_password\0', 'latin1'), 2);
    const steps: readonly (readonly ['server' | 'client', Buffer])[] = [
      ['server', GREETING],
      ['client', LOGIN],
      ['server', authSwitch],
      ['client', encodePacket(Buffer.alloc(32), 3)],
      ['server', encodePacket(Buffer.from([1, 3]), 4)],
      ['server', encodePacket(OK.subarray(4), 5)],
    ];
    for (const size of [1, 2, 3, 5, 7, 1000]) {
      const tracker = new PacketTracker();
      for (const [who, bytes] of steps) {
        expect(tracker.loggedIn).toBe(false);
        for (let at = 0; at < bytes.length; at += size) {
          const piece = bytes.subarray(at, at + size);
          if (who === 'server') tracker.fromServer(piece);
          else tracker.fromClient(piece);
        }
      }
      expect(tracker.loggedIn, `in pieces of ${size}`).toBe(true);
      expect(saysNow(tracker)).toBe(0);
    }
  });

  it('leaves the timeout of a login to the server once the client has asked for TLS', () => {
    const tracker = new PacketTracker();
    tracker.fromServer(GREETING);
    const request = withFlags(CAPABILITY.SSL);
    tracker.fromClient(request.subarray(0, 30));
    expect(tracker.loggedIn).toBe(false);
    tracker.fromClient(request.subarray(30));
    expect(tracker.loggedIn).toBe(true);
  });

  it('finds packet boundaries however the stream is cut', async () => {
    const packets = fc.array(fc.integer({ min: 0, max: 300 }), { minLength: 1, maxLength: 8 });
    await fc.assert(
      fc.property(packets, fc.array(fc.integer({ min: 1, max: 50 }), { minLength: 1 }), (lengths, cuts) => {
        const stream = Buffer.concat(lengths.map((length, i) => encodePacket(Buffer.alloc(length, 0xff), i)));
        const ends = new Set<number>();
        let end = 0;
        for (const length of lengths) {
          end += 4 + length;
          ends.add(end);
        }
        const tracker = loggedIn();
        for (let at = 0, i = 0; at < stream.length; i += 1) {
          const next = Math.min(stream.length, at + cuts[i % cuts.length]!);
          tracker.fromServer(stream.subarray(at, next));
          expect(tracker.betweenPackets).toBe(ends.has(next));
          at = next;
        }
      }),
    );
  });

  it('crosses 16 MiB packets', () => {
    const tracker = loggedIn();
    const stream = encodePacket(Buffer.alloc(0xffffff + 10), 1);
    for (let at = 0; at < stream.length; at += 65536) tracker.fromServer(stream.subarray(at, at + 65536));
    expect(tracker.betweenPackets).toBe(true);
    tracker.fromServer(stream.subarray(0, stream.length - 1));
    expect(tracker.betweenPackets).toBe(false);
  });
});
