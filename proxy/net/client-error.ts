/** The error packets that the proxy itself sends to clients. */
import { encodePacket } from '../../mysql/protocol/packet.ts';
import { encodeErr } from '../../mysql/protocol/result.ts';

/** Why a client is refused before its login. */
export type RefusalCode =
  | 'NO_MASTER'
  | 'NO_SLAVE'
  | 'BACKEND_DOWN'
  | 'TOO_MANY_CONNECTIONS'
  | 'TOO_MANY_WAITING'
  | 'BAD_HEADER'
  | 'HOST_NOT_ALLOWED';

/**
 * Drivers and pools treat 1053 (server shutdown in progress) as a lost connection that may be retried. A client error
 * number (2xxx) would fit better, but MariaDB's client library rejects those from a server as malformed. The others are
 * mysqld's own numbers for the same situations.
 */
const ERRNO: Readonly<Record<RefusalCode, number>> = {
  NO_MASTER: 1053,
  NO_SLAVE: 1053,
  BACKEND_DOWN: 1053,
  TOO_MANY_CONNECTIONS: 1040,
  TOO_MANY_WAITING: 1040,
  BAD_HEADER: 1043,
  HOST_NOT_ALLOWED: 1130,
};

/** SQLSTATE class 08 tells drivers that the connection has failed, and not only the statement. */
const SESSION_OVER = { errno: 1053, sqlState: '08S01' } as const;

/** libmysqlclient keeps 511 bytes of a message. */
const MESSAGE_BYTES_MAX = 511;

function clip(message: string): Buffer {
  const bytes = Buffer.from(message);
  return bytes.length <= MESSAGE_BYTES_MAX ? bytes : bytes.subarray(0, MESSAGE_BYTES_MAX);
}

/**
 * Encodes the first and only packet of a connection. Like mysqld's "Too many connections", it has sequence 0 and no
 * SQLSTATE, which a client would show as part of the message before the handshake.
 */
export function encodeRefusal(code: RefusalCode, reason: string): Buffer {
  return encodePacket(encodeEarlyError(ERRNO[code], reason), 0);
}

/** The payload of such a packet, with any error number. */
export function encodeEarlyError(errno: number, reason: string): Buffer {
  return Buffer.concat([Buffer.from([0xff, errno & 0xff, errno >> 8]), clip(`phxsql: ${reason}`)]);
}

/**
 * Encodes the error for an idle session that is about to be closed. It has sequence 0, like the idle timeout (4031)
 * that mysqld sends between two commands.
 */
export function encodeSessionOver(reason: string): Buffer {
  return encodePacket(encodeErr({ ...SESSION_OVER, message: clip(`phxsql: session closed: ${reason}`).toString() }), 0);
}

/**
 * Encodes the error for a login that took too long. It has sequence 2, because a slow client sends its handshake
 * response as packet 1 before it reads this. 1159 is mysqld's "Got timeout reading communication packets".
 */
export function encodeLoginTimeOut(reason: string): Buffer {
  return encodePacket(encodeErr({ errno: 1159, sqlState: '08S01', message: clip(`phxsql: ${reason}`).toString() }), 2);
}
