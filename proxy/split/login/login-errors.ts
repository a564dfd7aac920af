/** The errors with which a login on the statement-aware port can end. */
import { PhxError } from '../../../base/errors.ts';
import { encodePacket } from '../../../mysql/protocol/packet.ts';
import { encodeErr, parseErr } from '../../../mysql/protocol/result.ts';

/** MySQL's error numbers. */
export const LOGIN_ERROR = {
  TOO_MANY_CONNECTIONS: 1040,
  BAD_HANDSHAKE: 1043,
  ACCESS_DENIED: 1045,
  SHUTDOWN: 1053,
  HOST_NOT_ALLOWED: 1130,
  USER_LIMIT_REACHED: 1226,
  UNSUPPORTED_AUTH: 1251,
  MUST_CHANGE_PASSWORD: 1820,
  MALFORMED_PACKET: 1835,
  OFFLINE_MODE: 3032,
  INSECURE_TRANSPORT: 3159,
  ACCOUNT_BLOCKED: 3955,
} as const;

/** An ERR payload that the port itself has to say, marked as such. */
export function portError(errno: number, sqlState: string, message: string): Buffer {
  return encodeErr({ errno, sqlState, message: `phxsql: ${message}` });
}

/** The login has failed. The client gets `packet` in place of the OK, and its connection is closed. */
export class LoginRefused extends PhxError {
  readonly packet: Buffer;

  /** `sequence` follows that of the client's last packet. With any other, clients report a lost connection. */
  constructor(err: Buffer, sequence: number) {
    super('MYSQL_AUTH', parseErr(err).message);
    this.packet = encodePacket(err, sequence & 0xff);
  }
}
