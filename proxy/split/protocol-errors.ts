import { u32le } from '../../mysql/lenenc.ts';
import { COMMAND } from '../../mysql/protocol/command.ts';
import { encodeStatementCommand } from '../../mysql/protocol/statement.ts';

/** MySQL's errors for commands that break the protocol. */

export type ProtocolError = Readonly<{
  errno: number;
  sqlState: string;
  message: string;
  /** A harmless command for which a server gives the same error, or null if there is none. */
  provokedBy: Buffer | null;
}>;

/** No client may send COM_SLEEP. */
const COM_SLEEP = 0;

export const UNKNOWN_COMMAND: ProtocolError = {
  errno: 1047,
  sqlState: '08S01',
  message: 'Unknown command',
  provokedBy: Buffer.from([COM_SLEEP]),
};

export const MALFORMED: ProtocolError = {
  errno: 1835,
  sqlState: 'HY000',
  message: 'Malformed communication packet.',
  provokedBy: Buffer.from([COMMAND.STMT_RESET]),
};

/** `unknownThere` says that the server has no statement with this id either. */
export const unknownStatement = (id: number, unknownThere: boolean): ProtocolError => ({
  errno: 1243,
  sqlState: 'HY000',
  message: `Unknown prepared statement handler (${id}) given to mysql_stmt_precheck`,
  provokedBy: unknownThere ? encodeStatementCommand(COMMAND.STMT_RESET, id) : null,
});

/** `sameIdThere` says that the server knows the statement by the client's id, which its message names. */
export const noOpenCursor = (id: number, sameIdThere: boolean): ProtocolError => ({
  errno: 1421,
  sqlState: 'HY000',
  message: `The statement (${id}) has no open cursor.`,
  provokedBy: sameIdThere ? Buffer.concat([encodeStatementCommand(COMMAND.STMT_FETCH, id), u32le(1)]) : null,
});
