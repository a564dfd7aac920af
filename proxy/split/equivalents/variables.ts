// The equivalent of a SET that needs a privilege which root lacks.

import { shellWord } from '../../../base/text/wording.ts';
import { normaliseSettingName, refusalOf } from '../../../mysql/restrictions/mysql-settings.ts';
import { SESSION_VARIABLES } from '../../../mysql/restrictions/privileges.ts';
import { SAFE_VALUES } from '../../../mysql/restrictions/safe-values.ts';
import { type Assignment, assignmentsOf } from '../../../mysql/sql/assignments.ts';
import { literal, select } from '../connections/own-sql.ts';
import { READ_FUNCTIONS } from '../sql/sql-functions.ts';
import { type Call, keysOf, NOTHING, ownWarning, type Refused, unquoted, type Verdict } from './equivalent.ts';

/** mysqldump saves sql_log_bin in this variable before it turns that off. */
const SAVED = '@MYSQLDUMP_TEMP_LOG_BIN';
const LOG_BIN_REMEDY =
  'Every change has to reach the other nodes. Remove this statement, or load the file with phxsql import.';
const EXPRESSION_REMEDY =
  'Compute the value with SELECT, and give it to phxsql config set, which changes it on all nodes.';
/** These global variables are no options of mysqld, so `phxsql config set` cannot store them. */
const WITHOUT_OPTION = new RegExp(
  `^(${[
    'character_set_(client|connection|database|results)|collation_(connection|database)|default_collation_for_utf8mb4',
    '(foreign_key|unique)_checks|keyring_operations|max_insert_delayed_threads|profiling',
    'sql_(auto_is_null|big_selects|buffer_result|log_off|notes|quote_show_create|safe_updates|select_limit|warnings)',
  ].join('|')})$`,
);
const NO_OPTION_REMEDY = 'cannot be changed for the whole cluster. Set it in each session that needs it.';
const LIST_REMEDY = 'Give the restricted variable a SET statement of its own.';
const SYSTEM_TABLES_REMEDY =
  "This dump would replace MySQL's system tables, with all accounts. Load it with phxsql import.";

export async function set(refused: Refused): Promise<Verdict> {
  const ofDump = await inDump(refused);
  if (ofDump !== null) return ofDump;
  const all = assignmentsOf(refused.sql, refused.tokens, refused.mode);
  const calls: Call[] = [];
  /** The present values of the variables that the calls change. */
  const before = new Map<string, string>();
  const others: Assignment[] = [];
  const commands: string[] = [];
  for (const assignment of all) {
    const { name, isGlobal } = assignment;
    const hasProcedure = !isGlobal && Object.hasOwn(SESSION_VARIABLES, name);
    if (name === '' || !(isGlobal || hasProcedure || name === 'sql_log_bin' || all.length === 1)) {
      others.push(assignment);
      continue;
    }
    const wanted = await wantedValue(refused, assignment);
    const present = await evaluate(refused, `@@${isGlobal ? 'GLOBAL' : 'SESSION'}.${name}`);
    const isOnlyOne = all.filter((other) => other.name === name && other.isGlobal === isGlobal).length === 1;
    if (isOnlyOne && wanted !== null && present !== null && isSameValue(wanted, present)) continue;
    if (isGlobal) {
      const reason = refusalOf(name, wanted ?? '');
      if (reason !== null) return { remedy: `${name} cannot be changed (${reason}). Remove this statement.` };
      if (WITHOUT_OPTION.test(name)) return { remedy: `${name} ${NO_OPTION_REMEDY}` };
      const [safe, danger] = SAFE_VALUES.get(normaliseSettingName(name)) ?? [];
      if (wanted !== null && safe?.test(wanted) === false)
        return { remedy: `${name} may not have this value (${danger}). Remove this statement.` };
      if (wanted === null && keysOf(assignment.value) !== 'DEFAULT') return { remedy: EXPRESSION_REMEDY };
      commands.push(configCommand(name, wanted));
      continue;
    }
    if (name === 'sql_log_bin') return { remedy: LOG_BIN_REMEDY };
    if (!hasProcedure || !isOnlyOne || wanted === null || present === null) return null;
    calls.push({ sql: setCall(name, wanted), undo: setCall(name, present) });
    before.set(name, present);
  }
  if (commands.length > 0) return { remedy: `To change it on all nodes, run: ${commands.join(' && ')}` };
  if (others.length === all.length) return null;
  const rest = others.map((other) => (onlyComputes(other) ? withValuesFrom(before, other) : null));
  if (rest.includes(null)) return { remedy: LIST_REMEDY };
  return { calls, sql: rest.length === 0 ? NOTHING : Buffer.from(`SET ${rest.join(', ')}`, 'latin1') };
}

const setCall = (name: string, value: string): string =>
  `CALL mysql.phxsql_set_session(${literal(name)}, ${literal(value)})`;

/** MySQL may have computed the value before it refused the list, so computing it again must have no effect. */
function onlyComputes({ name, value }: Assignment): boolean {
  // The tokens of a user variable's assignment include its own := sign.
  const firstSign = name === '' ? value.findIndex(({ key }) => key === '=') : -1;
  return value.every(({ key }, i) => {
    if (key === ':') return i + 1 === firstSign;
    return key !== '(' || (READ_FUNCTIONS.has(value[i - 1]?.key ?? '') && value[i - 2]?.key !== '.');
  });
}

/**
 * The other assignments run after the calls, but must see the values from `before`, as in `SET @old = @@x, x = 0`.
 * Returns null if one uses them in any other way.
 */
function withValuesFrom(before: ReadonlyMap<string, string>, { text }: Assignment): string | null {
  const [, target, name = ''] = /^(@\w+\s*:?=\s*)@@(?:session\.|local\.)?(\w+)$/i.exec(text) ?? [];
  const saved = before.get(name.toLowerCase());
  if (saved !== undefined) return `${target}${saved}`;
  return before.keys().some((each) => text.toLowerCase().includes(each)) ? null : text;
}

/** Nobody has chosen the lines that mysqldump writes by default. The author of any other may rely on them. */
async function inDump(refused: Refused): Promise<Verdict> {
  const keys = keysOf(refused.tokens).replaceAll(' ', '');
  // mysqldump writes this line only if the dump has the schema mysql.
  const stopsStatistics = keys === 'SETGLOBALINNODB_STATS_AUTO_RECALC=OFF';
  if (stopsStatistics && (await evaluate(refused, '@OLD_INNODB_STATS_AUTO_RECALC')) !== null)
    return { remedy: SYSTEM_TABLES_REMEDY };
  const turnsOff = keys === 'SET@@SESSION.SQL_LOG_BIN=0';
  const turnsOn = keys === `SET@@SESSION.SQL_LOG_BIN=${SAVED}`;
  if (!turnsOff && !turnsOn && !keys.startsWith("SET@@GLOBAL.GTID_PURGED='")) return null;
  const saved = await evaluate(refused, SAVED);
  // The word means the same as the 1 that was saved, and shows that the dump has ended. Its GTIDs may still follow.
  if (saved !== '1' && (turnsOff || saved !== 'ON')) return null;
  if (turnsOn) return { sql: `SET ${SAVED} = ${literal('ON')}` };
  return { sql: NOTHING, warning: ownWarning('This dump is replicated to all nodes, and its GTIDs are left out.') };
}

/** Returns null for an expression that may do more than give a value. */
async function wantedValue(refused: Refused, { name, isGlobal, value }: Assignment): Promise<string | null> {
  const text = keysOf(value).replaceAll(/ (?=\W)|(?<=\W) /g, '');
  if (text === 'DEFAULT') return isGlobal ? null : evaluate(refused, `@@GLOBAL.${name}`);
  if (/^(@@?[\w.]+|TRUE|FALSE|-?\d+([.*+]\d+)*)$/.test(text)) return evaluate(refused, text);
  return value.length === 1 && text !== 'NULL' ? unquoted(refused, value[0]) : null;
}

const evaluate = async ({ ask }: Refused, expression: string): Promise<string | null> =>
  (await ask(select([expression])))[0]?.[0] ?? null;

/** MySQL shows a switch as 0 or 1, and the members of a set in upper case and in its own order. */
function isSameValue(wanted: string, present: string): boolean {
  const isNumber = (text: string): boolean => /^-?\d{1,15}(\.\d+)?$/.test(text);
  const number = wanted.replace(/^ON$/i, '1').replace(/^OFF$/i, '0');
  if (isNumber(number) && isNumber(present)) return Number(number) === Number(present);
  const members = (text: string): string => text.toUpperCase().split(',').sort().join();
  return wanted === present || (/^[\w,-]+$/.test(present) && members(wanted) === members(present));
}

/** `value` is null for the default. */
function configCommand(name: string, value: string | null): string {
  const option = `mysqld.${name === 'time_zone' ? 'default_time_zone' : name}`;
  return `phxsql config ${value === null ? `unset ${option}` : `set ${shellWord(`${option}=${value}`)}`}`;
}
