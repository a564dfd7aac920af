/**
 * Reads the procedures that a reader calls on a replica. No state of a session stops REPAIR TABLE or XA COMMIT inside a
 * procedure and also allows temporary tables, so the port has to know the text beforehand.
 */

import { setBounded } from '../../base/bounded-map.ts';
import type { Backend } from '../routing/view.ts';
import type { AccountLookup } from '../split/accounts/account-lookup.ts';
import { judgeProcedure, type ProcedureFindings, type ProcedureName } from './replica-rules.ts';
import { modeOf, wordsOf } from './statement-text.ts';

const FINDINGS_MAX = 10_000;
/** These procedures of the cluster are made to run on a replica (mysqld/accounts/admin-procedures.ts). */
const FOR_REPLICAS = /^phxsql_(flush|set)_/;

const quoted = (name: string): string => `\`${name.replaceAll('`', '``')}\``;

export class Procedures {
  readonly #accounts: AccountLookup;
  /** By the hash of a definition, so a procedure that was replaced is read again. */
  readonly #findings = new Map<string, ProcedureFindings>();

  constructor(accounts: AccountLookup) {
    this.#accounts = accounts;
  }

  /**
   * Returns what is refused about the call, or null. The port does not follow a session's database, so a name without a
   * schema stands for all procedures of that name. Rejects with MYSQL_DOWN or ServerRefused.
   */
  async refusalOf(server: Backend, version: number, called: readonly ProcedureName[]): Promise<string | null> {
    const calls = new Map(called.map((each) => [JSON.stringify(each), each]));
    for (const call of calls.values()) {
      const found = await this.#accounts.query(server, definitionsSql(call), 'slow');
      if (found === null) return `CALL, because the proxy cannot log in at node ${server.node} to read the procedure`;
      // In latin1 and its like, the name may include a blank that the server would skip.
      if (found.length === 0 && !call.charset.startsWith('utf8')) return 'a procedure that the proxy cannot find';
      for (const [schema, name, hash] of found.map((row) => row.map(String) as [string, string, string])) {
        if (schema === 'mysql' && FOR_REPLICAS.test(name)) continue;
        const findings = this.#findings.get(hash) ?? (await this.#read(server, version, 'PROCEDURE', schema, name));
        if (findings === null) return `the procedure ${name}, which the proxy cannot read`;
        setBounded(this.#findings, hash, findings, FINDINGS_MAX);
        if (findings.refusal !== null) return `${findings.refusal}, which the procedure ${name} contains`;
        for (const next of callsIn(findings, schema)) calls.set(JSON.stringify(next), next);
      }
    }
    return null;
  }

  /**
   * Judges a stored function and the procedures that it calls, but not other functions. Returns null if the function
   * cannot be read, and rejects as `refusalOf` does.
   */
  async judgeFunction(
    server: Backend,
    version: number,
    schema: string,
    name: string,
  ): Promise<Pick<ProcedureFindings, 'refusal'> | null> {
    const findings = await this.#read(server, version, 'FUNCTION', schema, name);
    return (
      findings && { refusal: findings.refusal ?? (await this.refusalOf(server, version, callsIn(findings, schema))) }
    );
  }

  /** information_schema drops the escapes in a definition's strings, so only SHOW CREATE gives a text that can be read. */
  async #read(
    server: Backend,
    version: number,
    type: 'PROCEDURE' | 'FUNCTION',
    schema: string,
    name: string,
  ): Promise<ProcedureFindings | null> {
    const shown = await this.#accounts.query(server, `SHOW CREATE ${type} ${quoted(schema)}.${quoted(name)}`, 'slow');
    const [, sqlMode, definition] = shown?.[0] ?? [];
    if (definition == null) return null;
    const sql = Buffer.from(definition);
    const reading = { ...modeOf('utf8mb4', sqlMode ?? ''), version };
    return judgeProcedure(sql, [...wordsOf(sql, reading)], reading);
  }
}

/** A call without a schema means that of the routine which holds it. */
const callsIn = ({ calls }: ProcedureFindings, schema: string): readonly ProcedureName[] =>
  calls.map((call) => ({ ...call, schema: call.schema ?? Buffer.from(schema).toString('latin1') }));

function matching(column: string, name: string, charset: string): string {
  const wanted = `CONVERT(CONVERT(x'${Buffer.from(name, 'latin1').toString('hex')}' USING ${charset}) USING utf8mb4)`;
  return `CONVERT(${column} USING utf8mb4) COLLATE utf8mb4_general_ci = ${wanted}`;
}

function definitionsSql({ schema, name, charset }: ProcedureName): string {
  const inSchema = schema === null ? '' : `AND ${matching('ROUTINE_SCHEMA', schema, charset)}`;
  return `SELECT ROUTINE_SCHEMA, ROUTINE_NAME, SHA2(CONCAT_WS(' ', SQL_MODE, ROUTINE_DEFINITION), 256)
    FROM information_schema.ROUTINES
    WHERE ROUTINE_TYPE = 'PROCEDURE' AND ${matching('ROUTINE_NAME', name, charset)} ${inSchema} LIMIT 10000`;
}
