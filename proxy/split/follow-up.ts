import { COMMAND } from '../../mysql/protocol/command.ts';
import { encodePacket } from '../../mysql/protocol/packet.ts';
import type { BackendSession } from './backend.ts';

/**
 * The commands that make the master report what an EOF packet has no room for. Both keep the statement's warnings.
 *
 * MySQL keeps the changes of a session for its next OK packet, so a ping is enough for those. But it forgets the GTIDs
 * after each answer, and collects them again only at the end of a statement outside a transaction. GET DIAGNOSTICS is
 * the only statement that keeps the warnings and is answered with an OK packet.
 */
export function followUpPacket(master: BackendSession, inTransaction: boolean): Buffer {
  return inTransaction ? PING : encodePacket(master.encodeQuery('GET DIAGNOSTICS @phxsql_unused = NUMBER'), 0);
}

const PING = encodePacket(Buffer.from([COMMAND.PING]), 0);
