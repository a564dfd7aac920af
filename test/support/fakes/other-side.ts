/** The parts of MySQL's protocol that only the other side of our connections needs. */

import { ByteReader } from '../../../mysql/byte-reader.ts';
import { u16le, u32le } from '../../../mysql/lenenc.ts';
import { scrambleNative } from '../../../mysql/protocol/auth.ts';
import { type BinlogDump, COMMAND, type RegisterReplica } from '../../../mysql/protocol/command.ts';
import type { Ack } from '../../../mysql/protocol/semi-sync.ts';

export function verifyNative(password: string, nonce: Uint8Array, response: Uint8Array): boolean {
  return Buffer.compare(scrambleNative(password, nonce), response) === 0;
}

/** 15 | server id u32 | host, user, password (u8 length each) | port u16 | rank u32 | source id u32 */
export function encodeRegisterReplica(replica: RegisterReplica): Buffer {
  return Buffer.concat([
    Buffer.from([COMMAND.REGISTER_REPLICA]),
    u32le(replica.serverId),
    shortText(replica.host),
    shortText(replica.user),
    shortText(replica.password),
    u16le(replica.port),
    u32le(0),
    u32le(0),
  ]);
}

/** 12 | position u32 | flags u16 | server id u32 | file */
export function encodeBinlogDump(dump: BinlogDump): Buffer {
  return Buffer.concat([
    Buffer.from([COMMAND.BINLOG_DUMP]),
    u32le(dump.position),
    u16le(dump.flags),
    u32le(dump.serverId),
    Buffer.from(dump.file),
  ]);
}

export function parseAck(payload: Uint8Array): Ack {
  const reader = new ByteReader(payload, 'semi-sync ack');
  const magic = reader.u8();
  if (magic !== 0xef) throw reader.bad(`begins with ${magic}`);
  const position = reader.u64();
  if (reader.remaining === 0) throw reader.bad('no file name');
  return { position, file: reader.text(reader.remaining) };
}

const shortText = (text: string): Buffer => {
  const bytes = Buffer.from(text).subarray(0, 255);
  return Buffer.concat([Buffer.from([bytes.length]), bytes]);
};
