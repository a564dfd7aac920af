// What binlogsvr learns about the sessions of the scripted mysqld during a drain.

import { withDeadline } from '../../../base/async.ts';
import { PhxError } from '../../../base/errors.ts';
import { DEFAULT_DRAIN_MS } from '../../../base/timing.ts';
import type { Clients } from '../../../binlogsvr/drain/drainer.ts';
import type { MysqldSession } from '../../../mysql/mysqld-sessions.ts';
import type { SimProcess } from '../machine/process.ts';
import { Connection } from './connection.ts';
import type { ScriptedMysqld } from './mysqld.ts';
import type { MysqldNode } from './node.ts';

const ASK_MS_MAX = 1_000;

function sessionsOf({ attached, writers }: ScriptedMysqld): MysqldSession[] {
  return [...attached.values()]
    .filter(({ privileged }) => !privileged)
    .map(({ id, user }) => {
      const writer = [...writers].find(({ session }) => session === id);
      return {
        id,
        account: user,
        address: 'localhost',
        ageMs: 0,
        statement: writer ? 'INSERT' : '',
        statementMs: 0,
        state: writer ? 'running' : 'idle',
        isBusy: writer !== undefined,
        hasOpenWork: false,
        transaction: Number(writer?.statement ?? 0),
      };
    });
}

export function clientsOf(node: MysqldNode, process: SimProcess): Clients {
  const down = (): Error => new PhxError('MYSQL_DOWN', 'ask mysqld: the connection is lost');
  const ask = async (): Promise<MysqldSession[]> => {
    const mysqld = node.listening;
    if (mysqld === null) throw down();
    const connection = await Connection.open(mysqld, process, { name: 'phxsql_agent', privileged: true }, down);
    return await connection.ask(() => sessionsOf(mysqld)).finally(() => connection.close());
  };
  const sessions = () => withDeadline(process.clock, ASK_MS_MAX, 'list the sessions', ask());
  return {
    drainMs: () => DEFAULT_DRAIN_MS,
    sessions,
    count: async () => (await sessions()).length,
    statesOf: async (ids) => {
      const all = await sessions();
      return ids.map((id) => all.find((each) => each.id === id)?.state ?? 'unknown');
    },
    rowsChanged: async () => new Map(),
    addresses: async () => new Map(),
  };
}
