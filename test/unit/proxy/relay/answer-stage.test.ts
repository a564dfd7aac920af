// Tests proxy/relay/answer-stage.ts.

import { describe, expect, it } from 'vitest';
import { encodeLenencBytes } from '../../../../mysql/lenenc.ts';
import { CAPABILITY, SERVER_STATUS } from '../../../../mysql/protocol/capabilities.ts';
import { COMMAND } from '../../../../mysql/protocol/command.ts';
import { encodePacket } from '../../../../mysql/protocol/packet.ts';
import { encodeEof, encodeErr, encodeOk } from '../../../../mysql/protocol/result.ts';
import { PacketTracker } from '../../../../proxy/relay/packet-tracker.ts';
import { GREETING, LOGIN, OK, saysNow } from '../fakes.ts';

const { MORE_RESULTS, CURSOR_EXISTS, AUTOCOMMIT } = SERVER_STATUS;
const COLUMN = Buffer.from('\x03def and more of a column');
const ROW = encodeLenencBytes('a value');
/** A row that starts with an empty string begins like an OK packet. */
const EMPTY = Buffer.concat([encodeLenencBytes(''), ROW]);
const NO_TABLE = encodeErr({ errno: 1146, sqlState: '42S02', message: 'no such table' });
const TOO_LARGE = encodeErr({ errno: 1153, sqlState: '08S01', message: 'Got a packet bigger than allowed' });
const prepared = (columns: number, parameters: number): Buffer =>
  Buffer.from([0, 1, 0, 0, 0, columns, 0, parameters, 0, 0, 0, 0]);
const end = (eofPackets: boolean, status = 0): Buffer =>
  eofPackets ? encodeEof(AUTOCOMMIT | status) : encodeOk({ status: AUTOCOMMIT | status }, 0xfe);

function session(eofPackets: boolean): PacketTracker {
  const login = Buffer.from(LOGIN);
  if (!eofPackets) login.writeUInt32LE((login.readUInt32LE(4) | CAPABILITY.DEPRECATE_EOF) >>> 0, 4);
  const tracker = new PacketTracker();
  tracker.fromServer(GREETING);
  tracker.fromClient(login);
  tracker.fromServer(OK);
  return tracker;
}

const ask = (tracker: PacketTracker, type: number, more = ' text'): void =>
  tracker.fromClient(encodePacket(Buffer.concat([Buffer.from([type]), Buffer.from(more)]), 0));

/** The packets of each answer, with an EOF after the columns for clients that want one. */
const ANSWERS: readonly (readonly [string, number, (eof: boolean) => readonly Buffer[]])[] = [
  ['OK', COMMAND.QUERY, () => [encodeOk({ affectedRows: 70_000, insertId: 300 })]],
  ['an error', COMMAND.QUERY, () => [NO_TABLE]],
  [
    'rows',
    COMMAND.QUERY,
    (eof) => [Buffer.from([2]), COLUMN, COLUMN, ...(eof ? [end(eof)] : []), ROW, EMPTY, ROW, end(eof)],
  ],
  [
    'an error behind rows',
    COMMAND.QUERY,
    (eof) => [Buffer.from([1]), COLUMN, ...(eof ? [end(eof)] : []), ROW, NO_TABLE],
  ],
  [
    'several results',
    COMMAND.QUERY,
    (eof) => [
      ...[Buffer.from([1]), COLUMN, ...(eof ? [end(eof)] : []), ROW, end(eof, MORE_RESULTS)],
      ...[encodeOk({ status: MORE_RESULTS }), encodeOk()],
    ],
  ],
  ['a cursor', COMMAND.STMT_EXECUTE, (eof) => [Buffer.from([1]), COLUMN, end(eof, CURSOR_EXISTS)]],
  [
    'rows of a procedure that has opened a cursor',
    COMMAND.STMT_EXECUTE,
    (eof) => {
      const more = end(eof, CURSOR_EXISTS | MORE_RESULTS);
      return [Buffer.from([1]), COLUMN, ...(eof ? [more] : []), ROW, more, encodeOk()];
    },
  ],
  ['fetched rows', COMMAND.STMT_FETCH, (eof) => [ROW, EMPTY, end(eof, CURSOR_EXISTS)]],
  [
    'a prepared statement',
    COMMAND.STMT_PREPARE,
    (eof) => [prepared(1, 2), COLUMN, COLUMN, ...(eof ? [end(eof)] : []), COLUMN, ...(eof ? [end(eof)] : [])],
  ],
  ['a prepared statement without anything', COMMAND.STMT_PREPARE, () => [prepared(0, 0)]],
  ['text', COMMAND.STATISTICS, () => [Buffer.from('Uptime: 7')]],
  ['a ping', COMMAND.PING, () => [encodeOk()]],
  ['another user', COMMAND.CHANGE_USER, () => [Buffer.from('\xfeplugin\0', 'latin1'), Buffer.from([1, 3]), encodeOk()]],
];

describe.each([
  ['with EOF packets', true],
  ['without', false],
])('an error packet of ours never gets inside of an answer, %s', (_, eofPackets) => {
  it.each(ANSWERS)('%s', (_name, type, answer) => {
    const packets = answer(eofPackets);
    for (const piece of [1, 3, 6, 1000]) {
      const tracker = session(eofPackets);
      for (let round = 0; round < 2; round += 1) {
        expect(saysNow(tracker)).toBe(0);
        ask(tracker, type);
        for (const [i, payload] of packets.entries()) {
          // Among rows mysqld itself may end it so, with the next number.
          const says = saysNow(tracker);
          expect(says === null || (i > 0 && says === ((i + 1) & 0xff)), `before packet ${i}: ${says}`).toBe(true);
          const packet = encodePacket(payload, (i + 1) & 0xff);
          for (let at = 0; at < packet.length; at += piece) tracker.fromServer(packet.subarray(at, at + piece));
        }
      }
      expect(saysNow(tracker), 'behind the last packet').toBe(0);
      expect(tracker.loggedIn).toBe(true);
    }
  });
});

it('an error of the proxy may end the rows of a result, but not its column definitions', () => {
  const tracker = session(false);
  ask(tracker, COMMAND.QUERY);
  const says = [Buffer.from([1]), COLUMN, ROW, ROW].map((payload, i) => {
    tracker.fromServer(encodePacket(payload, i + 1));
    return saysNow(tracker);
  });
  expect(says).toEqual([null, 3, 4, 5]);
  tracker.fromServer(encodePacket(end(false), 5));
  ask(tracker, COMMAND.STMT_FETCH);
  expect(saysNow(tracker)).toBeNull(); // nothing of its rows has come
});

describe('whether a client waits for an answer', () => {
  it('a client that is sending a file is not idle', () => {
    const tracker = session(true);
    ask(tracker, COMMAND.QUERY);
    tracker.fromServer(encodePacket(Buffer.from('\xfbfile', 'latin1'), 1));
    // 256 packets later they begin with sequence 0, as a command does.
    for (let i = 2; i < 300; i += 1) tracker.fromClient(encodePacket(Buffer.from([COMMAND.QUIT]), i & 0xff));
    tracker.fromClient(encodePacket(Buffer.alloc(0), 44));
    expect(saysNow(tracker)).toBeNull();
    tracker.fromServer(encodePacket(encodeOk(), 45));
    expect(saysNow(tracker)).toBe(0);
  });

  it('half a command counts as a request, and a command without an answer does not', () => {
    const tracker = session(true);
    ask(tracker, COMMAND.STMT_CLOSE);
    expect(saysNow(tracker)).toBe(0);
    tracker.fromClient(Buffer.from([7, 0]));
    expect(saysNow(tracker)).toBeNull();
  });

  it.each([
    ['asks before it has its answer', (tracker: PacketTracker) => ask(tracker, COMMAND.PING)],
    ['leaves', () => {}, COMMAND.QUIT],
    ['asks for a binlog', () => {}, COMMAND.BINLOG_DUMP],
    [
      'was told that its connection is over',
      (tracker: PacketTracker) => tracker.fromServer(encodePacket(TOO_LARGE, 1)),
    ],
  ])('a client that %s gets no further packet from the proxy', (_name, then, type: number = COMMAND.QUERY) => {
    const tracker = session(true);
    ask(tracker, type);
    then(tracker);
    for (let i = 0; i < 2; i += 1) tracker.fromServer(OK);
    expect(saysNow(tracker)).toBeNull();
  });

  it("a client gets no further packet after the server's own idle timeout error", () => {
    const tracker = session(true);
    tracker.fromServer(encodePacket(encodeErr({ errno: 4031, sqlState: 'HY000', message: 'disconnected' }), 0));
    expect(saysNow(tracker)).toBeNull();
  });
});
