import { expect, test } from 'vitest';
import type { NodeId } from '../../../../../base/brands.ts';
import { reasonOf } from '../../../../../base/errors.ts';
import type { ProxySession } from '../../../../../base/messages/proxy-session.ts';
import { listClusterSessions, type SessionSources } from '../../../../../cli/commands/sessions/cluster-sessions.ts';
import { sessionsText } from '../../../../../cli/commands/sessions/sessions-text.ts';
import type { AdminClient, MysqlSession } from '../../../../../proto/binlogsvr-types.ts';

type Node = Pick<AdminClient, 'proxySessions' | 'processList'>;

const clusterOf = (...nodes: readonly Node[]): SessionSources => ({
  timeoutMs: 1000,
  each: (ask) =>
    Promise.all(
      nodes.map((client, index) => {
        const node = (index + 1) as NodeId;
        return ask(client, { id: node }).then(
          (value) => ({ node, value }),
          (error) => ({ node, error: reasonOf(error) }),
        );
      }),
    ),
});

/** Its mysqld answers with one of `lists` after the other. */
const nodeWith = (sessions: readonly ProxySession[], ...lists: (readonly MysqlSession[])[]): Node => ({
  proxySessions: async () => ({ sessions, silentWorkers: 0 }),
  processList: async () => ({ sessions: lists.shift() ?? [] }),
});

const IDLE = { user: 'app', host: '10.0.0.1', database: '', command: 'Sleep', state: '', seconds: 3, statement: '' };
const listed = (connectionId: number, transactionMs = -1): MysqlSession => ({ ...IDLE, connectionId, transactionMs });
const proxied = (server: number, connectionId: number, client: string): ProxySession => ({
  port: 'rw',
  server,
  connectionId,
  client,
});

test('equal ids on two mysqlds get their own clients, and the oldest transaction comes first', async () => {
  const nodes = clusterOf(
    nodeWith([proxied(2, 7, 'a:1')], [listed(7)]),
    nodeWith([proxied(1, 7, 'b:1')], [listed(7, 0)]),
  );
  expect((await listClusterSessions(nodes)).sessions).toMatchObject([
    { node: 2, client: 'a:1', via: { node: 1 }, transactionMs: 0 },
    { node: 1, client: 'b:1', via: { node: 2 }, transactionMs: null },
  ]);
});

test('a session that ends before the proxies answer does not pass for a direct one', async () => {
  const { sessions } = await listClusterSessions(clusterOf(nodeWith([], [listed(7), listed(8)], [listed(8)])));
  expect(sessions).toMatchObject([{ id: 8, client: '10.0.0.1', via: { node: 1, port: 'mysql' } }]);
});

test('with a node down, what only that node knows is shown as unknown', async () => {
  const refuse = (): Promise<never> => Promise.reject(new Error('down'));
  const hostile = { ...listed(7), user: 'a\u001bb' };
  const nodes = clusterOf(nodeWith([proxied(2, 9, 'a:1')], [hostile], [hostile]), {
    proxySessions: refuse,
    processList: refuse,
  });
  const { sessions, missing } = await listClusterSessions(nodes);
  expect(missing).toEqual(['mysqld', 'proxy'].map((part) => ({ node: 2, part, reason: 'down' })));
  expect(sessionsText(sessions).split('\n')).toEqual([
    '  node  id  client  via        user  database  transaction  time  statement',
    '  1     7   ?       10.0.0.1   a\ufffdb   -         -            3 s   (idle)',
    '  2     9   a:1     node 1 rw  ?     ?         ?            ?     ?',
  ]);
});

test('says what ties a session to the master, and nothing for a node that does not report it', async () => {
  const tied = { ...proxied(1, 7, 'a:1'), readsOnMaster: 'autocommit is off', endsWithMaster: 'user variables' };
  const { sessions } = await listClusterSessions(
    clusterOf(nodeWith([tied, proxied(1, 8, 'a:2')], [listed(7), listed(8)])),
  );
  expect(sessions).toMatchObject([
    { readsOnMaster: 'autocommit is off', endsWithMaster: 'user variables' },
    { readsOnMaster: null, endsWithMaster: null },
  ]);
  expect(sessionsText(sessions)).toMatch(/reads there: autocommit is off; ends there: user variables +\(idle\)/);
  expect(sessionsText(sessions.slice(1))).not.toContain('tied');
});
