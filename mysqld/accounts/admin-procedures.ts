/**
 * Procedures for harmless administration that MySQL ties to a dangerous privilege. RELOAD would also allow RESET
 * BINARY LOGS, and the privileges for setting variables would also allow sql_log_bin = 0. The procedures run as the
 * agent's account and do one thing each:
 *
 *   CALL mysql.phxsql_flush_logs('slow')                      also 'general', 'error', 'engine', 'binary', 'relay', 'all'
 *   CALL mysql.phxsql_flush_privileges()
 *   CALL mysql.phxsql_set_session('innodb_strict_mode', 'OFF')
 *   CALL mysql.phxsql_set_global('slow_query_log', 'ON')      on this mysqld only, until it restarts
 */
import { SESSION_VARIABLES, type Variables } from '../../mysql/restrictions/privileges.ts';
import {
  CALLERS_FUNCTION,
  OPEN_WORK_FUNCTION,
  SESSION_LOCKS_FUNCTION,
  STORED_LOCKS_FUNCTION,
} from '../../mysql/stored-locks.ts';
import { callersFunctionStatements } from './callers-function.ts';
import { DESCRIBE_PROCEDURE, describeProcedureStatements } from './describe-procedure.ts';
import { callerMay } from './kill-procedures.ts';
import { lockFunctionStatements } from './lock-function.ts';
import { openWorkFunctionStatements } from './open-work-function.ts';

/** Raise it with any change of a body, so that the next master of an existing cluster replaces the procedures. */
export const ADMIN_VERSION = '(version 4)';

const FLUSHES = {
  ...Object.fromEntries(['slow', 'general', 'error', 'engine'].map((log) => [log, `FLUSH LOCAL ${log} LOGS;`])),
  // A replica's binlog is empty, and its relay log belongs to the agent.
  binary: 'IF NOT @@GLOBAL.super_read_only THEN FLUSH LOCAL BINARY LOGS; END IF;',
  relay: 'DO 0;',
};
const FLUSH_OF = { ...FLUSHES, all: Object.values(FLUSHES).join(' ') };
const LOGS = Object.keys(FLUSH_OF);

/** A MySQL older than this does not know the variable, and would refuse the whole procedure. */
const KNOWN_SINCE: Readonly<Record<string, number>> = { sql_generate_invisible_primary_key: 80030 };
const GLOBAL_VARIABLES: Variables = {
  slow_query_log: 'switch',
  long_query_time: 'seconds',
  log_queries_not_using_indexes: 'switch',
  general_log: 'switch',
  innodb_print_all_deadlocks: 'switch',
  innodb_status_output_locks: 'switch',
};

/** MESSAGE_TEXT holds 128 characters. */
const refuse = (message: string): string => `SIGNAL SQLSTATE '45000' SET MESSAGE_TEXT = '${message.slice(0, 128)}';`;

const ASSIGNMENTS = {
  switch: { valid: '^(ON|OFF|0|1)$', value: `UPPER(setting) IN ('ON', '1')`, expected: 'ON or OFF' },
  integer: { valid: '^[0-9]+$', value: 'CAST(setting AS UNSIGNED)', expected: 'a whole number' },
  seconds: { valid: '^[0-9]+([.][0-9]+)?$', value: 'CAST(setting AS DECIMAL(20, 6))', expected: 'a number' },
} as const;

function setVariable(scope: 'SESSION' | 'GLOBAL', variables: Variables): string {
  const cases = Object.entries(variables).map(([name, kind]) => {
    const { valid, value, expected } = ASSIGNMENTS[kind];
    const branch = `WHEN '${name}' THEN
      IF NOT COALESCE(UPPER(setting) RLIKE '${valid}', 0) THEN ${refuse(`${name} must be ${expected}`)} END IF;
      SET ${scope} ${name} = ${value};`;
    return KNOWN_SINCE[name] === undefined ? branch : `/*!${KNOWN_SINCE[name]} ${branch} */`;
  });
  const other = refuse('This variable cannot be set here. SHOW PROCEDURE STATUS lists the variables that can.');
  return `CASE LOWER(variable) ${cases.join(' ')} ELSE ${other} END CASE;`;
}

const VARIABLE_PARAMETERS = 'IN variable VARCHAR(64), IN setting VARCHAR(64)';
const PROCEDURES = [
  {
    name: 'phxsql_flush_logs',
    parameters: 'IN kind VARCHAR(64)',
    comment: `Flushes one log of this mysqld: ${LOGS.join(', ')}`,
    body: `CASE LOWER(kind) ${Object.entries(FLUSH_OF)
      .map(([log, flush]) => `WHEN '${log}' THEN ${flush}`)
      .join(' ')}
      ELSE ${refuse(`The log must be one of: ${LOGS.join(', ')}`)} END CASE;`,
  },
  {
    name: 'phxsql_flush_privileges',
    parameters: '',
    comment: 'Reloads the grant tables',
    // On a replica, a logged statement would be an errant transaction.
    body: 'IF @@GLOBAL.read_only THEN FLUSH LOCAL PRIVILEGES; ELSE FLUSH PRIVILEGES; END IF;',
  },
  {
    name: 'phxsql_set_session',
    parameters: VARIABLE_PARAMETERS,
    comment: `Sets one of these for the session: ${Object.keys(SESSION_VARIABLES).join(', ')}`,
    body: setVariable('SESSION', SESSION_VARIABLES),
  },
  {
    name: 'phxsql_set_global',
    parameters: VARIABLE_PARAMETERS,
    comment: `Sets one of these on this mysqld until it restarts: ${Object.keys(GLOBAL_VARIABLES).join(', ')}`,
    body: setVariable('GLOBAL', GLOBAL_VARIABLES),
  },
] as const;

export const ADMIN_PROCEDURES: readonly string[] = [
  ...PROCEDURES.map(({ name }) => name),
  STORED_LOCKS_FUNCTION,
  SESSION_LOCKS_FUNCTION,
  OPEN_WORK_FUNCTION,
  CALLERS_FUNCTION,
  DESCRIBE_PROCEDURE,
];

export const ADMIN_PROCEDURE_STATEMENTS: readonly string[] = PROCEDURES.flatMap(
  ({ name, parameters, comment, body }) => [
    `DROP PROCEDURE IF EXISTS mysql.${name}`,
    `CREATE PROCEDURE mysql.${name} (${parameters}) SQL SECURITY DEFINER COMMENT '${comment} ${ADMIN_VERSION}'
     BEGIN
       DECLARE caller VARCHAR(255) CHARACTER SET utf8mb4 COLLATE utf8mb4_bin;
       DECLARE allowed INT DEFAULT 0;
       ${callerMay(name, 'Create_user_priv')}
       IF allowed = 0 THEN ${refuse('You need the CREATE USER privilege, or EXECUTE on this procedure by name.')} END IF;
       ${body}
     END`,
  ],
).concat(
  lockFunctionStatements(ADMIN_VERSION),
  openWorkFunctionStatements(ADMIN_VERSION),
  callersFunctionStatements(ADMIN_VERSION),
  describeProcedureStatements(ADMIN_VERSION),
);
