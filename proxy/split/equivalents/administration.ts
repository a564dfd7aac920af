// The equivalents of KILL, FLUSH, GRANT ALL and a few more statements for which root lacks the privilege.

import { ROOT_DYNAMIC_PRIVILEGES, ROOT_PRIVILEGES } from '../../../mysql/restrictions/privileges.ts';
import { edited } from '../../../mysql/sql/token-edits.ts';
import { literal } from '../connections/own-sql.ts';
import { keysOf, NOTHING, ownWarning, type Refused, unquoted, type Verdict } from './equivalent.ts';

export const killCall = (what: string, id: number | string): string =>
  `CALL mysql.phxsql_kill${what === 'QUERY' ? '_query' : ''}(${id})`;

export function kill(refused: Refused): Verdict {
  const [, what = '', id] =
    /^KILL (?:(QUERY|CONNECTION) )?(\d+)$/.exec(
      refused.tokens.map((each) => unquoted(refused, each).toUpperCase()).join(' '),
    ) ?? [];
  return id === undefined ? null : { calls: [{ sql: killCall(what, id) }], needsNoSession: true, sql: NOTHING };
}

export function flush({ tokens }: Refused): Verdict {
  const calls: string[] = [];
  for (const part of keysOf(tokens)
    .replace(/^FLUSH (LOCAL |NO_WRITE_TO_BINLOG )?/, '')
    .split(' , ')) {
    const [isLog, kind = 'all'] = /^(?:(\w+) )?LOGS$/.exec(part) ?? [];
    if (isLog) calls.push(`CALL mysql.phxsql_flush_logs(${literal(kind)})`);
    else if (part === 'PRIVILEGES') calls.push('CALL mysql.phxsql_flush_privileges()');
    else return null;
  }
  return { calls: calls.map((sql) => ({ sql })), needsNoSession: true, sql: NOTHING };
}

const REFRESH_FLAGS = Object.entries({ PRIVILEGES: 1, LOGS: 2 });

/** Returns the statement that means the same as a COM_REFRESH with these flags, which older clients send. */
export function refreshSql(flags: number): Buffer | null {
  const parts = REFRESH_FLAGS.filter(([, flag]) => flags & flag).map(([name]) => name);
  return flags === 0 || flags > 3 ? null : Buffer.from(`FLUSH ${parts.join(', ')}`);
}

/** An account with fewer privileges than root keeps its error, as on any MySQL. */
export async function allPrivileges({ sql, tokens, ask }: Refused): Promise<Verdict> {
  const words = /^(?:GRANT|REVOKE) ALL(?: PRIVILEGES)?(?= ON \* \. \* )/.exec(keysOf(tokens))?.[0].split(' ');
  const [first, last] = [tokens[1], tokens[(words?.length ?? 0) - 1]];
  if (first === undefined || last === undefined) return null;
  const held = (await ask('SHOW GRANTS')).flatMap(
    ([line]) => /^GRANT ([A-Z_, ]+) ON \*\.\* TO .* WITH GRANT OPTION$/.exec(line ?? '')?.[1]?.split(/, ?/) ?? [],
  );
  if (!ROOT_PRIVILEGES.every((name) => held.includes(name))) return null;
  const names = [...ROOT_PRIVILEGES, ...ROOT_DYNAMIC_PRIVILEGES.filter((name) => held.includes(name))];
  return {
    sql: edited(sql, [{ from: first.from, to: last.to, text: names.join(', ') }]),
    warning: ownWarning(
      "ALL stands for root's privileges. It leaves out those that bypass the log, such as SUPER and RELOAD.",
    ),
  };
}

/** Tools that only describe a server ask this. The nodes replicate from the log, so mysqld has no replicas. */
export function show({ tokens }: Refused): Verdict {
  const columns = new Map([
    ['SHOW REPLICAS', ['Server_Id', 'Host', 'Port', 'Source_Id', 'Replica_UUID']],
    ['SHOW SLAVE HOSTS', ['Server_id', 'Host', 'Port', 'Master_id', 'Slave_UUID']],
  ]).get(keysOf(tokens));
  if (columns === undefined) return null;
  return {
    sql: `SELECT ${columns.map((name) => `'' AS ${name}`).join(', ')} LIMIT 0`,
    warning: ownWarning('No replica is connected to mysqld itself. Run phxsql status to see the nodes.'),
  };
}
