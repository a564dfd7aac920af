// Answers the SQL statements that phxsql_repl sends before a dump. That account has no session on any mysqld.

import type { GtidSet } from '../../mysql/gtid/gtid-set.ts';
import { type SourceFacts, sourceVariables } from './source-variables.ts';

/** The facts that queries on the dump port can return. */
export type DumpFacts = SourceFacts &
  Readonly<{
    serverVersion: string;
    gtidSet: GtidSet;
    /** The settings of this node's mysqld, apart from those that are the same in every cluster. */
    settings: Readonly<Record<string, string>>;
    nowWallMs: number;
    /** The value of UUID(). */
    newUuid?: string;
    /** False if this node cannot know that `gtidSet` is the cluster's. */
    isCurrent?: boolean;
    /** Returns what another site needs to know of this cluster, or null before log version 4. */
    site?: (() => string | null) | undefined;
  }>;

export type QueryAnswer =
  | Readonly<{ kind: 'ok' }>
  | Readonly<{ kind: 'rows'; columns: readonly string[]; rows: readonly (readonly (string | null)[])[] }>
  | Readonly<{ kind: 'error'; errno: number; sqlState: string; message: string }>;

const ER_NOT_SUPPORTED_YET = 1235;
/** The most user variables of a session, and the most columns of a SELECT. Each may hold a whole GTID set. */
export const VALUES_MAX = 64;

/** Returns a system variable that replicas, mysqlbinlog or CDC clients read before a dump, or null for any other. */
function systemVariable(name: string, facts: DumpFacts, shown = false): string | null {
  if (name.toLowerCase() === 'phxsql_site') return facts.site?.() ?? null;
  const { binlog_row_image = 'FULL', binlog_row_metadata = 'MINIMAL', lower_case_table_names = '0' } = facts.settings;
  const known: Readonly<Record<string, string | number | boolean>> = {
    ...sourceVariables(facts),
    enforce_gtid_consistency: 'ON',
    gtid_mode: 'ON',
    version: facts.serverVersion,
    version_comment: 'PhxSQL binlogsvr',
    binlog_checksum: 'CRC32',
    binlog_format: 'ROW',
    binlog_row_image: binlog_row_image.toUpperCase(),
    binlog_row_metadata: binlog_row_metadata.toUpperCase(),
    gtid_executed: facts.gtidSet.toString(),
    phxsql_log_is_current: facts.isCurrent ?? true,
    max_allowed_packet: String(1024 ** 3),
    lower_case_table_names,
    character_set_server: 'utf8mb4',
    collation_server: 'utf8mb4_0900_ai_ci',
    time_zone: 'SYSTEM',
    system_time_zone: 'UTC',
    wait_timeout: '28800',
    net_write_timeout: '60',
    interactive_timeout: '28800',
    auto_increment_increment: '1',
    read_only: true,
    super_read_only: true,
    server_id_bits: '32',
  };
  const value = Object.hasOwn(known, name.toLowerCase()) ? known[name.toLowerCase()] : undefined;
  if (typeof value !== 'boolean') return value === undefined ? null : String(value);
  return shown ? (value ? 'ON' : 'OFF') : String(Number(value));
}

/** Removes comments and the closing semicolon. Like every pattern here, these must take linear time on any text. */
export function bareStatement(sql: string): string {
  return sql
    .replace(/\/\*.*?(\*\/|$)/gs, (comment, end) => (end === '' ? comment : ' '))
    .trim()
    .replace(/(?<!;);+$/, '');
}

/** Matches a SET statement that reaches beyond the session. */
const GLOBAL_TARGET = /(?:^set|,)\s*(?:(?:global|persist|persist_only)\s|@@(?:global|persist|persist_only)\.)/i;

/**
 * Answers the few statements that a replica sends to its source, and those that common CDC
 * clients send. `variables` holds the session's user variables by their lower-case names, and SET updates it.
 */
export function answerQuery(sql: string, variables: Map<string, string>, facts: DumpFacts): QueryAnswer {
  const text = bareStatement(sql);
  if (/^set\s/i.test(text)) {
    // Answering OK would mislead the client, because there is no server here whose settings could change.
    if (GLOBAL_TARGET.test(text)) return unsupported(sql);
    for (const [, name, value] of text.matchAll(/@(\w+)\s*:?=\s*('[^']*'|"[^"]*"|@@[\w.]+|[^,\s]+)/g)) {
      const key = (name as string).toLowerCase();
      if (variables.size >= VALUES_MAX && !variables.has(key)) return unsupported(`more than ${VALUES_MAX} variables`);
      variables.set(key, settingOf(value as string, facts));
    }
    return { kind: 'ok' };
  }
  if (/^(use\s|commit$|rollback$|begin$|start transaction|show warnings)/i.test(text)) return { kind: 'ok' };
  if (/^select\s/i.test(text)) return select(text.slice(6).trim(), variables, facts);
  const like =
    /^show\s+(?:global\s+|session\s+)?variables(?:\s+like\s+['"]([^'"]*)['"]|\s+where\s+variable_name\s*=\s*['"]([^'"]*)['"])?/i.exec(
      text,
    );
  if (like !== null) {
    const name = like[1] ?? like[2] ?? '';
    const value = systemVariable(name, facts, true);
    return { kind: 'rows', columns: ['Variable_name', 'Value'], rows: value === null ? [] : [[name, value]] };
  }
  return unsupported(sql);
}

function select(list: string, variables: ReadonlyMap<string, string>, facts: DumpFacts): QueryAnswer {
  const expressions = list.replace(/(?<!\s)\s+limit\s+\d+$/i, '').split(',');
  if (expressions.length > VALUES_MAX) return unsupported(`more than ${VALUES_MAX} columns`);
  const columns: string[] = [];
  const row: (string | null)[] = [];
  for (const raw of expressions) {
    const [, expression = '', alias] = /^(.*?)(?:(?<!\s)\s+as\s+[`'"]?(\w+)[`'"]?)?$/is.exec(raw.trim()) ?? [];
    columns.push(alias ?? expression);
    const system = /^@@(?:(?:global|session)\.)?(\w+)$/i.exec(expression);
    const user = /^@(\w+)$/.exec(expression);
    if (system !== null) {
      const value = systemVariable(system[1] as string, facts);
      if (value === null) {
        return { kind: 'error', errno: 1193, sqlState: 'HY000', message: `Unknown system variable '${system[1]}'` };
      }
      row.push(value);
    } else if (user !== null) row.push(variables.get((user[1] as string).toLowerCase()) ?? null);
    else if (/^unix_timestamp\(\)$/i.test(expression)) row.push(String(Math.floor(facts.nowWallMs / 1000)));
    else if (/^version\(\)$/i.test(expression)) row.push(facts.serverVersion);
    else if (/^\d+$/.test(expression)) row.push(expression);
    else return unsupported(`SELECT ${list}`);
  }
  return { kind: 'rows', columns, rows: [row] };
}

function settingOf(text: string, facts: DumpFacts): string {
  const system = /^@@(?:(?:global|session)\.)?(\w+)$/i.exec(text);
  if (system !== null) return systemVariable(system[1] as string, facts) ?? '';
  if (/^uuid\(\)$/i.test(text)) return facts.newUuid ?? '';
  return text.replace(/^['"]|['"]$/g, '');
}

export function unsupported(sql: string): Extract<QueryAnswer, { kind: 'error' }> {
  return {
    kind: 'error',
    errno: ER_NOT_SUPPORTED_YET,
    sqlState: '42000',
    message: `this is the binlog store of a PhxSQL cluster. It answers only the queries of replicas for this account, not: ${sql.slice(0, 80)} (an account from "phxsql account cdc add" can run SQL here)`,
  };
}

const HEARTBEAT_DEFAULT_MS = 30_000;
const HEARTBEAT_MIN_MS = 10;

/** Returns the heartbeat period that a client has set. As in MySQL, 0 or a text turns heartbeats off (Infinity). */
export function heartbeatMsOf(variables: ReadonlyMap<string, string>): number {
  const asked = variables.get('source_heartbeat_period') ?? variables.get('master_heartbeat_period');
  if (asked === undefined) return HEARTBEAT_DEFAULT_MS;
  return Number(asked) > 0 ? Math.max(HEARTBEAT_MIN_MS, Number(asked) / 1e6) : Number.POSITIVE_INFINITY;
}
