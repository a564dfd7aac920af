import { COMMAND } from '../../mysql/protocol/command.ts';
import { encodeErr } from '../../mysql/protocol/result.ts';
import { type BackendSession, ServerRefused } from './backend.ts';

/**
 * Clients know their connection by a number, which they say to end a statement of theirs (KILL QUERY, from a connection made for it). A
 * server's own number would be somebody else's at the next master. So this port gives numbers no server has, and tells every server's
 * session of a client its number, as a connection attribute: whatever worker of the node hears a KILL finds the session, on the master there is.
 */
const OWN_IDS_FROM = 0x8000_0000;
const ATTRIBUTE = 'phxsql_session';

type Random = (bytes: number) => Buffer;

export const newSessionId = (random: Random): number => (random(4).readUInt32LE() | OWN_IDS_FROM) >>> 0;

export const sessionAttribute = (id: number): Readonly<Record<string, string>> => ({ [ATTRIBUTE]: String(id) });

/** As clients write it: COM_QUERY, no query attributes. Whatever else names a number of ours names nobody to the server. */
const KILL = /^(KILL\s+(?:(?:QUERY|CONNECTION)\s+)?)(\d{10})(\s*;?\s*)$/i;
const KILL_BYTES_MAX = 100;
const K = 0x6b;

/** The payload of a command for `backend`: a KILL of a number of ours gets the server's. Null: it is no such thing. */
export function killFor(payload: Buffer): ((backend: BackendSession) => Promise<Buffer>) | null {
  if (payload[0] === COMMAND.PROCESS_KILL && payload.length === 5) {
    const id = payload.readUInt32LE(1);
    if (id < OWN_IDS_FROM) return null;
    return async (backend) => {
      const translated = Buffer.from(payload);
      translated.writeUInt32LE(await serversId(id, backend), 1);
      return translated;
    };
  }
  const textAt = payload[1] === 0 ? 3 : 1; // behind "no query attributes"
  const isKill = payload[0] === COMMAND.QUERY && ((payload[textAt] ?? 0) | 0x20) === K;
  if (!isKill || payload.length > KILL_BYTES_MAX) return null;
  const [, before = '', digits, behind = ''] = KILL.exec(payload.toString('latin1', textAt)) ?? [];
  if (digits === undefined || Number(digits) < OWN_IDS_FROM) return null;
  return async (backend) => {
    const text = `${before}${await serversId(Number(digits), backend)}${behind}`;
    return Buffer.concat([payload.subarray(0, textAt), Buffer.from(text)]);
  };
}

/** Everybody may look at the sessions of his own account, as far as they come from the same host: through this node. */
async function serversId(id: number, backend: BackendSession): Promise<number> {
  const sessions = 'performance_schema.session_account_connect_attrs';
  const { rows } = await backend.query(
    `SELECT PROCESSLIST_ID FROM ${sessions} WHERE ATTR_NAME = '${ATTRIBUTE}' AND ATTR_VALUE = '${id}' LIMIT 2`,
  );
  const found = rows.length === 1 ? Number(rows[0]?.[0]) : Number.NaN;
  if (found > 0) return found;
  const err = encodeErr({ errno: 1094, sqlState: 'HY000', message: `Unknown thread id: ${id}` });
  throw new ServerRefused(`kill ${id} on node ${backend.target.node}`, err);
}
