// Names the capability and status flags of the client protocol.

/** Capability flags of the handshake, named as in the manual without their CLIENT_ prefix. */
export const CAPABILITY = {
  LONG_PASSWORD: 0x1,
  FOUND_ROWS: 0x2,
  LONG_FLAG: 0x4,
  CONNECT_WITH_DB: 0x8,
  NO_SCHEMA: 0x10,
  COMPRESS: 0x20,
  ODBC: 0x40,
  LOCAL_FILES: 0x80,
  IGNORE_SPACE: 0x100,
  PROTOCOL_41: 0x200,
  INTERACTIVE: 0x400,
  SSL: 0x800,
  IGNORE_SIGPIPE: 0x1000,
  TRANSACTIONS: 0x2000,
  RESERVED: 0x4000,
  SECURE_CONNECTION: 0x8000,
  MULTI_STATEMENTS: 0x1_0000,
  MULTI_RESULTS: 0x2_0000,
  PS_MULTI_RESULTS: 0x4_0000,
  PLUGIN_AUTH: 0x8_0000,
  CONNECT_ATTRS: 0x10_0000,
  PLUGIN_AUTH_LENENC_CLIENT_DATA: 0x20_0000,
  CAN_HANDLE_EXPIRED_PASSWORDS: 0x40_0000,
  SESSION_TRACK: 0x80_0000,
  DEPRECATE_EOF: 0x100_0000,
  OPTIONAL_RESULTSET_METADATA: 0x200_0000,
  ZSTD_COMPRESSION_ALGORITHM: 0x400_0000,
  QUERY_ATTRIBUTES: 0x800_0000,
  MULTI_FACTOR_AUTHENTICATION: 0x1000_0000,
  SSL_VERIFY_SERVER_CERT: 0x4000_0000,
} as const;

/** The flags of this project's own clients: no TLS, no compression, and text results that end with EOF. */
export const CLIENT_CAPABILITIES =
  CAPABILITY.LONG_PASSWORD |
  CAPABILITY.LONG_FLAG |
  CAPABILITY.PROTOCOL_41 |
  CAPABILITY.TRANSACTIONS |
  CAPABILITY.SECURE_CONNECTION |
  CAPABILITY.MULTI_RESULTS |
  CAPABILITY.PLUGIN_AUTH |
  CAPABILITY.PLUGIN_AUTH_LENENC_CLIENT_DATA |
  CAPABILITY.CONNECT_ATTRS;

/** utf8mb4_0900_ai_ci, the default collation since 8.0. */
export const CHARSET_UTF8MB4 = 255;

export const SERVER_STATUS = {
  IN_TRANS: 0x1,
  AUTOCOMMIT: 0x2,
  MORE_RESULTS: 0x8,
  /** A cursor was opened. No rows follow the columns, because the client fetches them. */
  CURSOR_EXISTS: 0x40,
  /** COM_STMT_FETCH has returned the last row, and the cursor is closed. */
  LAST_ROW_SENT: 0x80,
  NO_BACKSLASH_ESCAPES: 0x200,
  /** The statement took longer than long_query_time. */
  QUERY_WAS_SLOW: 0x800,
  /** The result holds the OUT parameters of a prepared CALL. */
  PS_OUT_PARAMS: 0x1000,
  IN_TRANS_READONLY: 0x2000,
  /** With SESSION_TRACK: the OK packet ends with what changed in the session. */
  SESSION_STATE_CHANGED: 0x4000,
} as const;

/** The status flags that describe the session. The others describe one statement. */
export const SESSION_STATUS_FLAGS =
  SERVER_STATUS.IN_TRANS |
  SERVER_STATUS.AUTOCOMMIT |
  SERVER_STATUS.NO_BACKSLASH_ESCAPES |
  SERVER_STATUS.IN_TRANS_READONLY;

/** Whether all of `flags` are in `capabilities`. Both are unsigned 32-bit. */
export function hasCapability(capabilities: number, flags: number): boolean {
  return (capabilities & flags) >>> 0 === flags >>> 0;
}
