// Reads COM_CHANGE_USER.

import { ByteReader } from '../byte-reader.ts';
import { CAPABILITY, hasCapability } from './capabilities.ts';
import { COMMAND } from './command.ts';
import { type RawNames, rawNamesOf, readAttributes, readName } from './handshake.ts';

/** COM_CHANGE_USER starts a new login on an open connection. */
export type ChangeUser = Readonly<{
  user: string;
  authResponse: Buffer;
  database: string;
  charset: number | null;
  plugin: string;
  attributes: Readonly<Record<string, string>>;
  rawNames?: RawNames;
}>;

/**
 * 11 | user\0 | auth response (u8 length) | database\0 | [charset u16 | [plugin\0 | [attributes]]]
 * `capabilities` are those of the handshake. Throws MYSQL_PROTOCOL.
 */
export function parseChangeUser(payload: Uint8Array, capabilities: number): ChangeUser {
  const reader = new ByteReader(payload, 'COM_CHANGE_USER');
  if (reader.u8() !== COMMAND.CHANGE_USER) throw reader.bad('it is another command');
  const user = readName(reader, payload);
  const authResponse = hasCapability(capabilities, CAPABILITY.SECURE_CONNECTION)
    ? reader.bytes(reader.u8())
    : Buffer.from(reader.cstring());
  const database = readName(reader, payload);
  const charset = reader.remaining >= 2 ? reader.u16() : null;
  const plugin = hasCapability(capabilities, CAPABILITY.PLUGIN_AUTH) && reader.remaining > 0 ? reader.cstring() : '';
  const attributes =
    hasCapability(capabilities, CAPABILITY.CONNECT_ATTRS) && reader.remaining > 0
      ? readAttributes(reader.lenencBytes())
      : {};
  return {
    user: user.toString(),
    authResponse,
    database: database.toString(),
    charset,
    plugin,
    attributes,
    ...rawNamesOf(user, database),
  };
}
