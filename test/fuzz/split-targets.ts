import { PhxError } from '../../base/errors.ts';
import { encodeLenencBytes } from '../../mysql/lenenc.ts';
import { CAPABILITY } from '../../mysql/protocol/capabilities.ts';
import { parseChangeUser } from '../../mysql/protocol/change-user.ts';
import { ClientLogin } from '../../mysql/protocol/client-login.ts';
import { CompressedStream, compressionOf } from '../../mysql/protocol/compressed.ts';
import {
  encodeAuthMoreData,
  encodeAuthSwitch,
  encodeHandshakeResponse,
  parseHandshakeResponse,
} from '../../mysql/protocol/handshake.ts';
import { encodePackets } from '../../mysql/protocol/packet.ts';
import { encodeEof, encodeErr, encodeOk } from '../../mysql/protocol/result.ts';
import { encodeTrackedOk, parseTrackedOk } from '../../mysql/protocol/session-track.ts';
import {
  parseExecute,
  parsePrepared,
  queryTextAt,
  rewriteExecute,
  statementIdOf,
} from '../../mysql/protocol/statement.ts';
import { Reply, type ReplyShape } from '../../proxy/split/connections/reply.ts';
import { encryptForServer } from '../../proxy/split/connections/server-connection.ts';
import { Watermark } from '../../proxy/split/consistency/watermark.ts';
import { classify } from '../../proxy/split/sql/classify.ts';
import { DEFAULT_TEXT_MODE } from '../../proxy/split/sql/lexer.ts';
import type { FuzzTarget } from './target.ts';

/** The fuzz targets for everything that the statement-aware port parses from clients and servers. */

const GTIDS = '3e11fa47-71ca-11e1-9e33-c80aa9429562:1-5:7:tag:3';
const CHANGES = Buffer.concat(
  [
    [0, encodeLenencBytes('autocommit'), encodeLenencBytes('OFF')],
    [1, encodeLenencBytes('shop')],
    [2, encodeLenencBytes('1')],
    [3, Buffer.from([0]), encodeLenencBytes(GTIDS)],
    [4, encodeLenencBytes('START TRANSACTION;')],
    [5, encodeLenencBytes('T_______')],
  ].map(([type, ...data]) =>
    Buffer.concat([Buffer.from([type as number]), encodeLenencBytes(Buffer.concat(data as Buffer[]))]),
  ),
);
const TRACKED = Buffer.concat([
  Buffer.from([0, 1, 2, 3, 0x40, 7, 0]),
  encodeLenencBytes('info'),
  encodeLenencBytes(CHANGES),
]);
const END = Buffer.from([0xfe, 0, 0, 2, 0, 0, 0]);
const COLUMN = Buffer.from('\x03def column');
const PREPARED = Buffer.from([0, 5, 0, 0, 0, 1, 0, 1, 0, 0, 0, 0]);
const EXECUTE = Buffer.concat([
  Buffer.from([0x17, 5, 0, 0, 0, 8, 1, 0, 0, 0, 2, 0, 1, 8, 0]),
  encodeLenencBytes(''),
  Buffer.from([253, 0]),
  encodeLenencBytes('trace'),
  Buffer.alloc(8, 1),
  encodeLenencBytes('value'),
]);
const ATTRIBUTED = Buffer.concat([
  Buffer.from([3, 2, 1, 0, 1, 8, 0]),
  encodeLenencBytes('n'),
  Buffer.from([253, 0]),
  encodeLenencBytes('m'),
  Buffer.alloc(8),
  encodeLenencBytes('value'),
  Buffer.from('SELECT 1'),
]);
const CHANGE_USER = Buffer.concat([
  Buffer.from('\x11app\0\x03abcshop\0\xff\0caching_sha2_password\0', 'latin1'),
  encodeLenencBytes(Buffer.concat([encodeLenencBytes('k'), encodeLenencBytes('v')])),
]);
const FRAMES = (['zlib', 'zstd'] as const).map((algorithm) => {
  const stream = new CompressedStream({ algorithm, level: 3 });
  return Buffer.concat([stream.frames(Buffer.alloc(300, 'ab')), stream.frames(Buffer.from('short'))]);
});
const RESPONSE = Buffer.concat([
  encodeHandshakeResponse({
    user: 'app',
    authResponse: Buffer.alloc(32, 3),
    plugin: 'caching_sha2_password',
    database: 'shop',
    attributes: { program_name: 'fuzz' },
    capabilities: CAPABILITY.ZSTD_COMPRESSION_ALGORITHM,
    charset: 255,
    maxPacket: 1024,
  }),
  Buffer.from([3]),
]);
const TEXTS = [
  "SELECT a, 'b''c', \"d\\\"e\", `f` FROM t WHERE g IN (1, 2) FOR UPDATE -- end",
  'WITH RECURSIVE c (n) AS (SELECT 1) SELECT COUNT(*), f(@a, @@b) FROM c # end',
  "/*!40101 SET NAMES utf8 */; /*phxsql:slave*/ SELECT 1; INSERT INTO t (a) VALUES (x'00')",
  "SET SESSION session_track_gtids = 'OFF', @c := LAST_INSERT_ID()",
].map((text) => Buffer.from(text));

function reply(shape: ReplyShape, { eofPackets = false, optionalMetadata = false }: Framing): Reply {
  const followUp = eofPackets && shape !== 'prepared' ? { sent: true, send: () => {}, onUnused: () => {} } : undefined;
  const hooks = { shown: <T>(ok: T): T => ok, onOk: () => {}, statementId: () => 1 };
  return new Reply({ shape, eofPackets, optionalMetadata, followUp, cursor: true, tracks: true, ...hooks });
}

type Framing = Readonly<{ eofPackets?: boolean; optionalMetadata?: boolean }>;

export function splitTargets(): readonly FuzzTarget[] {
  const target = (name: string, samples: readonly Uint8Array[], run: (bytes: Buffer) => void): FuzzTarget => ({
    name,
    samples,
    run: (bytes) => run(Buffer.from(bytes)),
  });
  const [eof, eofs] = [encodeEof(), { eofPackets: true }];
  const streams: readonly (readonly [ReplyShape, Buffer, Framing?])[] = [
    ['results', encodePackets([Buffer.from([1]), COLUMN, encodeLenencBytes('a'), END], 1)],
    ['results', encodePackets([TRACKED], 1)],
    ['results', encodePackets([encodeErr({ errno: 1, sqlState: 'HY000', message: 'm' })], 1)],
    ['prepared', encodePackets([PREPARED, COLUMN, COLUMN], 1)],
    ['rows', encodePackets([Buffer.from([0, 0, 1]), END], 1)],
    ['ok', encodePackets([encodeOk()], 1)],
    ['results', encodePackets([Buffer.from([1]), COLUMN, eof, encodeLenencBytes('a'), eof, TRACKED], 1), eofs],
    ['results', encodePackets([Buffer.from([1, 0]), eof, eof, TRACKED], 1), { ...eofs, optionalMetadata: true }],
    ['results', encodePackets([encodeErr({ errno: 1, sqlState: 'HY000', message: 'm' }), TRACKED], 1), eofs],
    ['prepared', encodePackets([PREPARED, COLUMN, eof, COLUMN, eof], 1), eofs],
    ['rows', encodePackets([Buffer.from([0, 0, 1]), eof, TRACKED], 1), eofs],
  ];
  return [
    target('tracked OK', [TRACKED, END], (bytes) => void encodeTrackedOk(parseTrackedOk(bytes), true)),
    target('execute', [EXECUTE], (bytes) => {
      const layout = parseExecute(bytes, 1, true);
      rewriteExecute(bytes, layout, 7, Buffer.from([8, 0, 0]));
      parseExecute(bytes, 1, false);
    }),
    target('query attributes', [ATTRIBUTED], (bytes) => void queryTextAt(bytes, true)),
    target('prepared', [PREPARED], (bytes) => void [parsePrepared(bytes), statementIdOf(bytes)]),
    target(
      'change user',
      [CHANGE_USER],
      (bytes) =>
        void parseChangeUser(bytes, CAPABILITY.SECURE_CONNECTION | CAPABILITY.PLUGIN_AUTH | CAPABILITY.CONNECT_ATTRS),
    ),
    target('compressed frames', FRAMES, (bytes) => {
      for (const algorithm of ['zlib', 'zstd'] as const) {
        const stream = new CompressedStream({ algorithm, level: 3 });
        stream.push(bytes);
        for (let plain = stream.next(); plain !== null; plain = stream.next()) stream.frames(plain);
      }
    }),
    target('login of a client', [RESPONSE], (bytes) => {
      const { zstdLevel, capabilities } = parseHandshakeResponse(bytes);
      compressionOf(capabilities, zstdLevel ?? 0);
    }),
    target('watermark', [Buffer.from(GTIDS)], (bytes) => void Watermark.of(bytes.toString('latin1'))),
    target(
      'server login',
      [encodeAuthSwitch({ plugin: 'p', scramble: Buffer.alloc(20, 1) }), encodeAuthMoreData(4)],
      (bytes) => {
        const step = new ClientLogin({
          encrypt: encryptForServer,
          greeting: {
            serverVersion: '9',
            connectionId: 1,
            scramble: Buffer.alloc(20, 1),
            authPlugin: 'caching_sha2_password',
            capabilities: 0,
            charset: 1,
            status: 0,
          },
          credentials: { user: 'u', password: Buffer.from('p') },
          database: '',
          capabilities: 0,
          charset: 1,
          attributes: {},
          secure: false,
        }).next(bytes);
        if (step.kind === 'unable') throw new PhxError('MYSQL_AUTH', step.why);
      },
    ),
    ...streams.map(([shape, stream, framing = {}], i) =>
      target(`answer ${i} ${shape}`, [stream], (bytes) => {
        for (const piece of [1, 5, 4096]) {
          const relay = reply(shape, framing);
          for (let at = 0; at < bytes.length; at += piece) relay.push(Buffer.from(bytes.subarray(at, at + piece)));
          // A session also treats a response that has not ended here as an error.
          if (!relay.done) throw new PhxError('MYSQL_PROTOCOL', 'not done');
        }
      }),
    ),
    target('statement', TEXTS, (bytes) => {
      for (const charset of ['utf8', 'single', 'other'] as const) {
        const { route } = classify(bytes, { ...DEFAULT_TEXT_MODE, charset });
        if (route === 'master') throw new PhxError('MYSQL_PROTOCOL', 'for the master');
      }
    }),
  ];
}
