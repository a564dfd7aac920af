/**
 * Lets a query of information_schema.processlist or performance_schema.processlist see what activity.ts finds.
 *
 * Its conditions have to apply to the merged rows, so a derived table takes the place of the table. That joins it with
 * a user variable, which the port sets before each execution.
 */

import { edited } from '../../../mysql/sql/token-edits.ts';
import { literal } from '../connections/own-sql.ts';
import type { Servers } from '../servers/servers.ts';
import { readPendingState } from '../state/master-reports.ts';
import type { Job } from '../statement/relay.ts';
import { askAdditions, SLEEP, unanswered } from './activity.ts';
import { SHORT_INFO_CHARS, showOf, tableUses } from './statements.ts';

const VARIABLE = '@phxsql_replica_activity';
/** MySQL does not merge a derived table that has a limit. Merged columns would not be named as the client wrote them. */
const ALL_ROWS = 'LIMIT 18446744073709551615';
const TEXT = 'CHARACTER SET utf8mb4 COLLATE utf8mb4_0900_ai_ci';
const FIELDS = [
  'id BIGINT UNSIGNED',
  `command VARCHAR(16) ${TEXT}`,
  'seconds INT',
  `state VARCHAR(64) ${TEXT}`,
  `info TEXT ${TEXT}`,
  `host VARCHAR(261) ${TEXT}`,
];
const COLUMNS = FIELDS.map((field, i) => `${field} PATH '$[${i}]'`).join(', ');
/** In a statement that is prepared before the variable has a value, that is a binary string. */
const ACTIVITY = `JSON_TABLE(CONVERT(${VARIABLE} USING utf8mb4), '$[*]' COLUMNS (${COLUMNS}))`;
const whileAsleep = (column: string, value: string): string => `IF(p.COMMAND = '${SLEEP}', ${value}, p.${column})`;
const MERGED: Readonly<Record<string, string>> = {
  HOST: 'COALESCE(a.host, p.HOST)',
  COMMAND: whileAsleep('COMMAND', 'COALESCE(a.command, p.COMMAND)'),
  TIME: whileAsleep('TIME', `IF(a.command <> '${SLEEP}' OR a.seconds < p.TIME, a.seconds, p.TIME)`),
  STATE: whileAsleep('STATE', 'COALESCE(a.state, p.STATE)'),
  INFO: whileAsleep('INFO', 'COALESCE(a.info, p.INFO)'),
};

/** Returns the text to run in the place of `sql`, or null if that has to stay as it is. */
export async function mergedText(servers: Servers, sql: Buffer): Promise<Buffer | null> {
  const { textMode, database } = servers.state;
  const show = showOf(sql, textMode);
  if (show !== null) return mergedText(servers, selectFor(show));
  const edits = [];
  for (const { from, to, schema, hasAlias } of tableUses(sql, textMode, database)) {
    const columns = await columnsOf(servers, schema);
    if (columns === null) return null;
    const name = /\w+(?=\W?$)/.exec(sql.toString('latin1', from, to))?.[0];
    edits.push({ from, to, text: `${derivedTable(schema, columns)}${hasAlias ? '' : ` AS ${name}`} ` });
  }
  return edits.length === 0 ? null : edited(sql, edits);
}

/** This is for a prepared SHOW PROCESSLIST, whose rows are binary. */
function selectFor(show: 'short' | 'full'): Buffer {
  const info = show === 'full' ? 'Info' : `LEFT(Info, ${SHORT_INFO_CHARS}) AS Info`;
  const from = `information_schema.processlist ORDER BY Id ${ALL_ROWS}`;
  return Buffer.from(`SELECT Id, User, Host, db, Command, Time, State, ${info} FROM ${from}`);
}

/** The columns differ between versions of MySQL, and Percona Server has more. */
async function columnsOf({ host }: Servers, schema: string): Promise<readonly string[] | null> {
  const server = host.view.master ?? host.view.replicas[0];
  if (server === undefined) return null;
  // SHOW COLUMNS lists nothing of performance_schema without a grant, although anybody may read this table.
  const sql = `SHOW CREATE TABLE ${schema}.processlist`;
  const rows = await host.accounts.query(server, sql, 'slow').catch(unanswered);
  return rows?.[0]?.[1]?.match(/(?<=^ {2}`?)\w+(?=`? [a-z])/gm) ?? null;
}

function derivedTable(schema: string, columns: readonly string[]): string {
  const values = columns.map((name) => (name in MERGED ? `${MERGED[name]} AS ${name}` : `p.${name}`));
  const join = `LEFT JOIN (SELECT * FROM ${ACTIVITY} j ${ALL_ROWS}) a ON a.id = p.ID`;
  return `(SELECT ${values.join(', ')} FROM ${schema}.processlist p ${join} ${ALL_ROWS})`;
}

/** `job` runs a text from `mergedText`. */
export function withActivityVariable({ host, state }: Servers, job: Job): Job {
  return {
    ...job,
    outgoing: async (master) => {
      // The answers to the port's statements would hide what the master has yet to report.
      await readPendingState(state, master, true);
      // The client can read the variable, so that gets only the sessions which MySQL shows to this account.
      const [{ hosts, activities }, visible] = await Promise.all([
        askAdditions(host, master.target),
        master.query('SHOW PROCESSLIST'),
      ]);
      const rows = visible.rows.flatMap(([id]) => {
        const [found, address] = [activities.get(Number(id)), hosts.get(Number(id))];
        if (found === undefined && address === undefined) return [];
        return [[Number(id), found?.command, found?.seconds, found?.state, found?.info, address]];
      });
      await master.query(`SET ${VARIABLE} = ${literal(JSON.stringify(rows))}`);
      return job.outgoing(master);
    },
  };
}
