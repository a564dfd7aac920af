// Tests how a server's answer is passed on to the client.

import { describe, expect, it } from 'vitest';
import { encodeLenencBytes } from '../../../../mysql/lenenc.ts';
import { encodePacket, PACKET_PAYLOAD_MAX, PacketReader } from '../../../../mysql/protocol/packet.ts';
import { encodeEof, encodeErr } from '../../../../mysql/protocol/result.ts';
import type { TrackedOk } from '../../../../mysql/protocol/session-track.ts';
import { Reply, type ReplyShape } from '../../../../proxy/split/connections/reply.ts';

const COLUMN = Buffer.from('\x03def column');
const OK = Buffer.from([0, 0, 0, 2, 0, 0, 0]);
const END = Buffer.from([0xfe, 0, 0, 2, 0, 0, 0]);
const EOF = encodeEof();
const MORE = Buffer.from([0xfe, 0, 0, 10, 0, 0, 0]);
/** The answer to a ping, which reports that the session has changed. */
const PONG = encodePacket(Buffer.from([0, 0, 0, 2, 0x40, 0, 0, 0, 3, 2, 1, 0x31]), 1);
const row = (text: string): Buffer => encodeLenencBytes(text);
const ERR = encodeErr({ errno: 1146, sqlState: '42S02', message: 'no such table' });

function framed(...payloads: readonly Uint8Array[]): Buffer {
  return Buffer.concat(payloads.map((payload, i) => encodePacket(payload, (i + 1) & 0xff)));
}

type Options = Readonly<{
  shape?: ReplyShape;
  eofPackets?: boolean;
  cursor?: boolean;
  piece?: number;
  ping?: 'ahead' | 'after';
}>;

/** What a client gets of `bytes`, given in pieces. */
function relay(
  bytes: Buffer,
  { shape = 'results', eofPackets = false, cursor = false, piece = bytes.length, ping }: Options = {},
) {
  const pings = { sent: 0, unused: 0 };
  const oks: TrackedOk[] = [];
  const reply = new Reply({
    shape,
    eofPackets,
    cursor,
    followUp: ping && { sent: ping === 'ahead', send: () => pings.sent++, onUnused: () => pings.unused++ },
    tracks: true,
    shown: (ok) => ok,
    onOk: (ok) => oks.push(ok),
    statementId: () => 0x77,
  });
  const out: Buffer[] = [];
  for (let at = 0; at < bytes.length; at += piece) out.push(...reply.push(Buffer.from(bytes.subarray(at, at + piece))));
  return { reply, oks, pings, out: Buffer.concat(out) };
}

function packets(bytes: Buffer): { sequence: number; payload: Buffer }[] {
  const reader = new PacketReader();
  reader.push(bytes);
  const all: { sequence: number; payload: Buffer }[] = [];
  for (let packet = reader.next(); packet !== null; packet = reader.next()) all.push(packet);
  return all;
}

const RESULT = framed(Buffer.from([2]), COLUMN, COLUMN, row('a'), row('b'), END);

describe('an answer on its way to the client', () => {
  it('is not copied unless one of its EOF packets is corrected', () => {
    const resultWith = (last: Buffer) => framed(Buffer.from([1]), COLUMN, EOF, row('a'), last);
    const amend = (ok: TrackedOk) => (ok.warnings === 0 ? ok : { ...ok, warnings: 9 });
    const pass = (bytes: Buffer) =>
      new Reply({ shape: 'results', eofPackets: true, tracks: false, shown: (ok) => ok, onOk() {}, amend }).push(bytes);
    const plain = resultWith(EOF);
    expect(pass(plain).map((piece) => piece === plain)).toEqual([true]);
    expect(Buffer.concat(pass(resultWith(encodeEof(2, 1))))).toEqual(resultWith(encodeEof(2, 9)));
  });

  it.each([1, 2, 3, 4, 5, 7, 1000])('passes as it is, in pieces of %i bytes', (piece) => {
    const { reply, out, oks } = relay(RESULT, { piece });
    expect(out).toEqual(RESULT);
    expect(reply.done).toBe(true);
    expect(reply.passed).toBe(true);
    expect(oks).toHaveLength(1);
  });

  it.each([1, 3, 1000])(
    'keeps its EOF packets, and gets its changes from a follow-up, in pieces of %i bytes',
    (piece) => {
      const result = framed(Buffer.from([1]), COLUMN, encodeEof(0x22, 1), row('a'), encodeEof(0x22, 3));
      for (const ping of ['ahead', 'after'] as const) {
        const { reply, out, oks, pings } = relay(result, { eofPackets: true, piece, ping });
        expect([reply.done, oks, pings.sent]).toEqual([false, [], ping === 'after' ? 1 : 0]);
        expect(out.length).toBeLessThanOrEqual(result.length - 9);
        expect(Buffer.concat([out, ...reply.push(Buffer.from(PONG))])).toEqual(result);
        expect(oks).toMatchObject([{ status: 0x22, warnings: 3, changes: [{ kind: 'state' }] }]);
        expect(reply.done).toBe(true);
      }
    },
  );

  it('may have several results, a cursor, or OUT parameters', () => {
    const two = framed(Buffer.from([1]), COLUMN, row('a'), MORE, Buffer.from([1]), COLUMN, row('b'), MORE, OK);
    expect(relay(two)).toMatchObject({ out: two, oks: { length: 3 }, reply: { done: true } });
    const one = [Buffer.from([1]), COLUMN];
    for (const answer of [
      framed(...one, encodeEof(10), row('a'), encodeEof(10), ...one, EOF, EOF),
      framed(...one, encodeEof(0x42)),
      framed(...one, encodeEof(0x100a), row('a'), EOF, OK),
    ]) {
      expect(relay(answer, { eofPackets: true, cursor: true })).toMatchObject({ out: answer, reply: { done: true } });
    }
  });

  it.each([
    ['a function', false, 0x42, []],
    ['a procedure', true, 0x4a, [OK]],
  ])('has its rows although %s has opened a cursor of its own', (_, cursor, status, rest) => {
    const answer = framed(Buffer.from([1]), COLUMN, encodeEof(status), row('a'), encodeEof(status), ...rest);
    expect(relay(answer, { eofPackets: true, cursor })).toMatchObject({ out: answer, reply: { done: true } });
  });

  it('a follow-up that was sent ahead is awaited after an error too', () => {
    const { reply, pings } = relay(framed(Buffer.from([1]), COLUMN, EOF, ERR), { eofPackets: true, ping: 'ahead' });
    expect(reply.done).toBe(false);
    const out = reply.push(Buffer.from(PONG));
    expect([reply.done, pings.unused]).toEqual([true, 1]);
    expect(Buffer.concat([...out, reply.errorPacket(ERR)])).toEqual(framed(Buffer.from([1]), COLUMN, EOF, ERR));
  });

  it('an error of ours takes the place of the EOF packet whose follow-up is not answered', () => {
    const start = [Buffer.from([1]), COLUMN, EOF, row('a')];
    const { reply } = relay(framed(...start, EOF), { eofPackets: true, ping: 'ahead' });
    expect([reply.passed, reply.atBoundary]).toEqual([false, true]);
    expect(reply.errorPacket(ERR)).toEqual(framed(...start, ERR));
  });

  it('is held back wherever it has an error', () => {
    const at = relay(framed(ERR));
    expect(at.out).toHaveLength(0);
    expect(at.reply).toMatchObject({ done: true, passed: false, error: ERR });
    expect(at.reply.errorPacket(ERR)).toEqual(framed(ERR));
    const late = relay(framed(Buffer.from([1]), COLUMN, EOF, row('a'), ERR), { eofPackets: true });
    expect(late.reply).toMatchObject({ done: true, passed: true, error: ERR });
    expect(Buffer.concat([late.out, late.reply.errorPacket(ERR)])).toEqual(
      framed(Buffer.from([1]), COLUMN, encodeEof(), row('a'), ERR),
    );
  });

  it('what arrives together with an error is sent together with it', () => {
    const answer = framed(Buffer.from([1]), COLUMN, row('a'), ERR);
    const { out, reply } = relay(answer, { piece: answer.length });
    expect([out.length, reply.errorPacket(ERR)]).toEqual([0, answer]);
  });

  it('has its columns first if an error comes before the first row', () => {
    const columns = framed(Buffer.from([2]), COLUMN, COLUMN);
    for (const bytes of [framed(Buffer.from([2]), COLUMN, COLUMN, ERR), columns]) {
      const { out, reply } = relay(bytes);
      expect(Buffer.concat([out, reply.errorPacket(ERR)])).toEqual(framed(Buffer.from([2]), COLUMN, COLUMN, ERR));
    }
  });

  it("to COM_STMT_PREPARE has the client's statement id and both lists of definitions", () => {
    const prepared = (columns: number, parameters: number): Buffer =>
      Buffer.from([0, 5, 0, 0, 0, columns, 0, parameters, 0, 0, 0, 0]);
    const ours = (columns: number, parameters: number): Buffer =>
      Buffer.from([0, 0x77, 0, 0, 0, columns, 0, parameters, 0, 0, 0, 0]);
    const eof = encodeEof();
    const both = framed(prepared(1, 2), COLUMN, COLUMN, COLUMN);
    for (const piece of [1, 6, 1000]) {
      const { reply, out } = relay(both, { shape: 'prepared', piece });
      expect(out).toEqual(framed(ours(1, 2), COLUMN, COLUMN, COLUMN));
      expect(reply.done).toBe(true);
      const old = relay(framed(prepared(1, 2), COLUMN, COLUMN, eof, COLUMN, eof), {
        shape: 'prepared',
        eofPackets: true,
        piece,
      });
      expect(old.out).toEqual(framed(ours(1, 2), COLUMN, COLUMN, eof, COLUMN, eof));
      expect(old.reply.done).toBe(true);
    }
    expect(relay(framed(prepared(0, 0)), { shape: 'prepared' }).reply.done).toBe(true);
    const columns = relay(framed(prepared(1, 0), COLUMN, eof), { shape: 'prepared', eofPackets: true });
    expect(columns.out).toEqual(framed(ours(1, 0), COLUMN, eof));
    expect(columns.reply.done).toBe(true);
  });

  it('to COM_STMT_PREPARE is error 1227 where MySQL refuses a SET GLOBAL with an ordinary OK packet', () => {
    const { reply, out } = relay(framed(Buffer.from('00000002000000', 'hex')), { shape: 'prepared' });
    expect([reply.done, reply.error?.readUInt16LE(1), out.length]).toEqual([true, 1227, 0]);
  });

  it('goes on after a request for a local file', () => {
    const { reply, out } = relay(framed(Buffer.from('\xfbfile', 'latin1')));
    expect(out).toEqual(framed(Buffer.from('\xfbfile', 'latin1')));
    expect(reply.takeFileRequest()).toBe(true);
    expect(reply.takeFileRequest()).toBe(false);
    expect(reply.done).toBe(false);
    expect(Buffer.concat(reply.push(encodePacket(OK, 9)))).toEqual(encodePacket(OK, 9));
    expect(reply.done).toBe(true);
  });

  it('may consist of only rows, one OK packet, or a text', () => {
    const fetched = framed(Buffer.from([0, 0, 1]), END);
    expect(relay(fetched, { shape: 'rows' })).toMatchObject({ out: fetched, reply: { done: true } });
    expect(relay(framed(OK), { shape: 'ok' }).out).toEqual(framed(OK));
    expect(relay(framed(EOF), { shape: 'ok', eofPackets: true }).out).toEqual(framed(encodeEof()));
    const text = framed(Buffer.from('Uptime: 1'));
    expect(relay(text, { shape: 'text' })).toMatchObject({ out: text, reply: { done: true } });
  });

  it('a row of 16 MiB and more is not taken for anything else', () => {
    const big = encodeLenencBytes(Buffer.alloc(PACKET_PAYLOAD_MAX + 5, 0xfe));
    expect(big[0]).toBe(0xfe);
    const parts: Buffer[] = [];
    let sequence = 1;
    for (const payload of [Buffer.from([1]), COLUMN, big, row('z'), END]) {
      parts.push(encodePacket(payload, sequence));
      sequence += Math.floor(payload.length / PACKET_PAYLOAD_MAX) + 1;
    }
    const bytes = Buffer.concat(parts);
    const { reply, out } = relay(bytes, { piece: 1_000_003 });
    expect(out.equals(bytes)).toBe(true);
    expect(reply.done).toBe(true);
    const exact = encodeLenencBytes(Buffer.alloc(PACKET_PAYLOAD_MAX - 9, 1));
    const header = Buffer.concat([Buffer.from([0xfd]), exact.subarray(1)]);
    expect(header.length).toBeLessThanOrEqual(PACKET_PAYLOAD_MAX);
    const whole = Buffer.alloc(PACKET_PAYLOAD_MAX, 2);
    const last = Buffer.concat([
      encodePacket(Buffer.from([1]), 1),
      encodePacket(COLUMN, 2),
      encodePacket(EOF, 3),
      encodePacket(whole, 4),
      encodePacket(EOF, 6),
    ]);
    const eofs = relay(last, { piece: 65_536, eofPackets: true });
    expect(eofs.reply.done).toBe(true);
    expect(packets(eofs.out).map(({ sequence: s }) => s)).toEqual([1, 2, 3, 5, 6]);
  });

  it('says whether an error of ours may follow', () => {
    const half = relay(RESULT.subarray(0, RESULT.length - 12));
    expect(half.reply.done).toBe(false);
    const cut = framed(Buffer.from([1]), COLUMN, row('a'.repeat(200))).subarray(0, 60);
    expect(relay(cut).reply.atBoundary).toBe(false);
    expect(relay(framed(Buffer.from([1]), COLUMN, row('a'))).reply.atBoundary).toBe(true);
    expect(relay(framed(Buffer.from([2]), COLUMN)).reply.atBoundary).toBe(false);
    expect(relay(framed(Buffer.from([2]), COLUMN, COLUMN)).reply.atBoundary).toBe(true);
  });

  it('is refused if it breaks the protocol', () => {
    expect(() => relay(Buffer.concat([framed(OK), framed(OK)]))).toThrow(/after its end/);
    expect(() => relay(framed(Buffer.from([0xfc])))).toThrow(/column count/);
    expect(() => relay(framed(Buffer.from('x')), { shape: 'ok' })).toThrow(/where OK belongs/);
    expect(() => relay(framed(Buffer.from([])))).toThrow();
  });
});
