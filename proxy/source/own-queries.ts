// The queries that the dump port runs in a client's session on a mysqld.

import { MAY_READ_LOG_SQL } from '../../base/accounts.ts';
import { PhxError } from '../../base/errors.ts';
import { ruleHolds } from '../../base/rules.ts';
import { SERVER_STATUS } from '../../mysql/protocol/capabilities.ts';
import { PacketReader } from '../../mysql/protocol/packet.ts';
import { type QueryResult, ResultReader } from '../../mysql/protocol/result-reader.ts';
import { encodeQueryFor } from '../../mysql/protocol/statement.ts';
import { DUMP_VARIABLE_CHARS_MAX, DUMP_VARIABLES } from '../../mysql/source/relay-interface.ts';
import type { Table } from '../../mysql/source/table.ts';
import { quotedName } from '../../mysql/sql/quoted-name.ts';
import type { BackendSession } from '../split/connections/backend-session.ts';
import { select, waitForGtids } from '../split/connections/own-sql.ts';
import { Reply } from '../split/connections/reply.ts';
import { ServerRefused } from '../split/connections/server-connection.ts';

/** The log holds the changes of all databases, so only an account with the CDC role may read it. */
export async function mayReadLog(server: BackendSession): Promise<boolean> {
  const { status } = (await server.query('DO 0')).ok;
  const sql = select([`(${MAY_READ_LOG_SQL}) > 0`], { from: 'DUAL' });
  // MySQL 8.4 cannot parse its own view of the roles in swe7.
  const { rows } = await server.inUtf8('character_set_client', () => server.query(sql));
  // With autocommit off, the query has opened a snapshot. Either statement also fetches the report of its hints.
  await server.query((status & SERVER_STATUS.IN_TRANS) === 0 ? 'ROLLBACK AND NO CHAIN NO RELEASE' : 'DO 0');
  return rows[0]?.[0] === '1' || !ruleHolds('dump-port-needs-the-cdc-role');
}

export async function executedOn(server: BackendSession): Promise<string> {
  const gtidSet = await server.value('@@GLOBAL.gtid_executed');
  if (gtidSet !== null) return gtidSet;
  throw new PhxError('UNAVAILABLE', `node ${server.target.node} did not return its gtid_executed`);
}

/** Waits until the server lists every GTID of the set, those inside batches too. Rejects with UNAVAILABLE after `ms`. */
export async function untilExecuted(server: BackendSession, gtidSet: string, ms: number): Promise<void> {
  if ((await server.query(waitForGtids(gtidSet, ms), ms)).rows[0]?.[0] === '0') return;
  throw new PhxError('UNAVAILABLE', `node ${server.target.node} has not executed the log within ${ms / 1000} s`);
}

/** The user variables that the client has set for its dump. */
export async function dumpVariablesOn(server: BackendSession): Promise<Map<string, string>> {
  const columns = DUMP_VARIABLES.map((name) => `CONVERT(@${name} USING utf8mb4)`);
  const [values = []] = (await server.query(select(columns))).rows;
  return new Map(
    DUMP_VARIABLES.flatMap((name, i) =>
      values[i] == null ? [] : [[name, values[i].slice(0, DUMP_VARIABLE_CHARS_MAX)] as const],
    ),
  );
}

/** Runs SHOW GRANTS and adds the replication privileges, because tools refuse to start without them. */
export async function grantsOn(server: BackendSession): Promise<Table> {
  const account = await server.value('CURRENT_USER()');
  const at = (account ?? '').lastIndexOf('@');
  const name = [account?.slice(0, at), account?.slice(at + 1)].map((part) => quotedName(part ?? ''));
  const result = await server.inUtf8('character_set_results', () => longQuery(server, 'SHOW GRANTS'));
  const rows = result.kind === 'rows' ? result.rows.map(([grant]) => [grant ?? '']) : [];
  const own = `GRANT REPLICATION SLAVE, REPLICATION CLIENT ON *.* TO ${name.join('@')}`;
  return { columns: [{ name: `Grants for ${account}`, type: 'text' }], pieces: [[...rows, [own]]] };
}

/** Unlike BackendSession.query, this takes an answer of any number of packets. */
async function longQuery(server: BackendSession, sql: string): Promise<QueryResult> {
  const reply = new Reply({ shape: 'results', eofPackets: true, tracks: false, shown: (ok) => ok, onOk: () => {} });
  const packets = new PacketReader();
  const answered = server.connection.relay(reply, (pieces) => {
    for (const piece of pieces) packets.push(piece);
  });
  // The dump port does not offer query attributes.
  server.connection.send(encodeQueryFor(sql, false));
  await answered;
  if (reply.error !== null) throw new ServerRefused(sql, reply.error);
  const reader = new ResultReader({ deprecateEof: false });
  for (let packet = packets.next(); packet !== null; packet = packets.next()) {
    const result = reader.push(packet.payload);
    if (result !== null) return result;
  }
  throw new PhxError('MYSQL_PROTOCOL', `${sql}: the answer has no end`);
}
