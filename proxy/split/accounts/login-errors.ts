/** The errors with which a login on the statement-aware port can end. */

import { PhxError } from '../../../base/errors.ts';
import { encodePacket } from '../../../mysql/protocol/packet.ts';
import { encodeErr, parseErr } from '../../../mysql/protocol/result.ts';
import { ServerRefused } from '../connections/server-connection.ts';

/** MySQL's error numbers. */
export const LOGIN_ERROR = {
  TOO_MANY_CONNECTIONS: 1040,
  BAD_HANDSHAKE: 1043,
  ACCESS_DENIED: 1045,
  SHUTDOWN: 1053,
  HOST_NOT_ALLOWED: 1130,
  TOO_MANY_USER_CONNECTIONS: 1203,
  USER_LIMIT_REACHED: 1226,
  UNSUPPORTED_AUTH: 1251,
  MUST_CHANGE_PASSWORD: 1820,
  MALFORMED_PACKET: 1835,
  OFFLINE_MODE: 3032,
  INSECURE_TRANSPORT: 3159,
  ACCOUNT_BLOCKED: 3955,
} as const;

/** The errors of a login whose password is wrong, or has been too often. */
export const WRONG_PASSWORD: ReadonlySet<number> = new Set([LOGIN_ERROR.ACCESS_DENIED, LOGIN_ERROR.ACCOUNT_BLOCKED]);

/** An ERR payload that the port itself has to say, marked as such. */
export function portError(errno: number, sqlState: string, message: string): Buffer {
  return encodeErr({ errno, sqlState, message: `phxsql: ${message}` });
}

/** The login has failed. The client gets `packet` in place of the OK, and its connection is closed. */
export class LoginRefused extends PhxError {
  readonly packet: Buffer;
  readonly errno: number;

  /** `sequence` follows that of the client's last packet. With any other, clients report a lost connection. */
  constructor(err: Buffer, sequence: number) {
    super('MYSQL_AUTH', parseErr(err).message);
    this.errno = parseErr(err).errno;
    this.packet = encodePacket(err, sequence & 0xff);
  }
}

/**
 * In some sessions the server refuses every statement for now. Returns the restriction that made one of the port's
 * statements fail, or '' if `error` has another cause.
 */
export function restrictionOf(error: unknown): string {
  const errno = error instanceof ServerRefused ? parseErr(error.err).errno : 0;
  if (errno === LOGIN_ERROR.MUST_CHANGE_PASSWORD) return 'the session began with an expired password';
  return errno === LOGIN_ERROR.USER_LIMIT_REACHED ? 'the account had used up its MAX_QUERIES_PER_HOUR' : '';
}

/** Whether the refusal comes from a server that is stopping, not ready yet or full, and says nothing about the account. */
export function isPassing({ errno }: ServerRefused): boolean {
  const { SHUTDOWN, OFFLINE_MODE, TOO_MANY_CONNECTIONS, TOO_MANY_USER_CONNECTIONS } = LOGIN_ERROR;
  return [SHUTDOWN, OFFLINE_MODE, TOO_MANY_CONNECTIONS, TOO_MANY_USER_CONNECTIONS].some((each) => each === errno);
}
