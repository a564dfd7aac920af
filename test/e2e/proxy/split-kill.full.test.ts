// Tests KILL for sessions of the statement-aware port.

import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import type { Connection } from 'mysql2/promise';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { type TestMysqld, testMysqlInstall } from '../../support/mysqld.ts';
import { FULL } from '../../support/tier.ts';
import { eventually, promisedWithin } from '../../support/wait.ts';
import { TestWorker } from '../../unit/proxy/fakes.ts';
import { dial, TwoServers, who } from './two-servers.ts';

/** It has no privilege but SELECT. */
const plain = { user: 'plain', password: 'plain password' };
/** It waits for a table lock of the test, so it runs until it is killed and uses no processor time. */
const BLOCKED_READ = 'SELECT COUNT(*) FROM blocked';

describe.runIf(FULL)('KILL through the proxy', () => {
  let servers: TwoServers;
  let locker: Connection;

  const running = (server: TestMysqld, count: number, text = BLOCKED_READ): Promise<boolean> =>
    promisedWithin(20_000, `${count} of ${text}`, async () => {
      const sql = `SELECT COUNT(*) AS n FROM performance_schema.processlist WHERE user = 'plain' AND info LIKE '${text}'`;
      return Number((await server.query<{ n: number }>(sql))[0]?.n) === count;
    });
  /** Starts the read, and resolves with its error once it ends. */
  const read = (connection: Connection): Promise<unknown> => connection.query(BLOCKED_READ).catch((error) => error);

  beforeAll(async () => {
    servers = await TwoServers.start();
    await servers.both(`CREATE TABLE d.blocked (a INT); CREATE USER plain@'%' IDENTIFIED BY '${plain.password}';
      CREATE USER stranger@'%' IDENTIFIED BY 's'; GRANT SELECT ON d.* TO plain@'%', stranger@'%'`);
    await servers.both(`CREATE USER phxsql_proxy IDENTIFIED BY 'own'; GRANT SELECT ON mysql.user TO phxsql_proxy;
      GRANT SELECT ON performance_schema.session_connect_attrs TO phxsql_proxy`);
    await servers.both(
      'CREATE TABLE d.digits (n INT); INSERT d.digits VALUES (0), (1), (2), (3), (4), (5), (6), (7), (8), (9)',
    );
    await servers.replica.query('SET GLOBAL super_read_only = 0');
    await using proxy = await servers.proxy();
    locker = await dial(proxy, { port: servers.replica.port });
    await locker.query('LOCK TABLES blocked WRITE');
  });
  afterAll(async () => {
    locker?.destroy();
    await servers?.[Symbol.asyncDispose]();
  });

  const FORMS: Readonly<Record<string, (killer: Connection, id: number) => Promise<unknown>>> = {
    'as text': (killer, id) => killer.query(`KILL QUERY ${id}`),
    'with comments': (killer, id) => killer.query(`/* driver */ kill\nquery ${id}; -- timeout`),
    'as a string': (killer, id) => killer.query('KILL QUERY ?', [String(id)]),
    'as a signed number': (killer, id) => killer.query(`KILL QUERY ${id | 0}`),
    prepared: (killer, id) => killer.execute(`KILL QUERY ${id}`),
    // Later versions refuse to prepare it.
    ...(testMysqlInstall().version.startsWith('8.') && {
      'as a parameter': (killer, id) => killer.execute('KILL QUERY ?', [id]),
      'as a string parameter': (killer, id) => killer.execute('KILL QUERY ?', [String(id)]),
    }),
  };

  it.each(Object.keys(FORMS))('KILL QUERY %s, on another worker, ends one read on the replica', async (form) => {
    await using proxy = await servers.proxy();
    await using otherWorker = await servers.proxy();
    const [victim, bystander, killer] = [
      await dial(proxy, plain),
      await dial(proxy, plain),
      await dial(otherWorker, plain),
    ];
    const [killed, spared] = [read(victim), read(bystander)];
    await running(servers.replica, 2);
    await FORMS[form]!(killer, victim.threadId);
    expect(await killed).toMatchObject({ errno: 1317 });
    await running(servers.replica, 1);
    expect(await who(victim)).toBe('slave');
    expect(await who(victim, 'SELECT SLEEP(0.01) AS name')).toBe('0');
    await FORMS[form]!(killer, bystander.threadId);
    expect(await spared).toMatchObject({ errno: 1317 });
    for (const connection of [victim, bystander, killer]) await connection.end();
  });

  it('takes the id that CONNECTION_ID() returns, too', async () => {
    await using proxy = await servers.proxy();
    const [victim, killer] = [await dial(proxy, plain), await dial(proxy, plain)];
    const id = await who(victim, 'SELECT CONNECTION_ID() AS name');
    const killed = read(victim);
    await running(servers.replica, 1);
    await killer.query(`KILL QUERY ${id}`);
    expect(await killed).toMatchObject({ errno: 1317 });
    for (const connection of [victim, killer]) await connection.end();
  });

  it("reaches a session that came through another node, with the killer's own privileges", async () => {
    await using proxy = await servers.proxy({ ownPasswords: () => ['own'] });
    // Another node's port connects from its own address, and gives the session its id as an attribute.
    const id = 0x8123_4567;
    const victim = await dial(proxy, {
      ...plain,
      stream: connect({ host: '127.0.0.1', port: servers.replica.port, localAddress: '127.0.0.2' }),
      connectAttributes: { phxsql_session: String(id) },
    });
    const [killer, stranger] = [await dial(proxy, plain), await dial(proxy, { user: 'stranger', password: 's' })];
    const killed = read(victim);
    await running(servers.replica, 1);
    const denied = { errno: 1095, message: `You are not owner of thread ${id}` };
    await expect(stranger.query(`KILL QUERY ${id}`)).rejects.toMatchObject(denied);
    await killer.query(`KILL QUERY ${id}`);
    expect(await killed).toMatchObject({ errno: 1317 });
    for (const connection of [victim, killer, stranger]) await connection.end();
  });

  it('spares a session whose id another one has too', async () => {
    await using proxy = await servers.proxy({ ownPasswords: () => ['own'] });
    const [bystander, killer] = [await dial(proxy, plain), await dial(proxy, plain)];
    const id = bystander.threadId;
    // The twin has not read anything yet, so the replica knows only the bystander.
    const twin = await dial(proxy, {
      ...plain,
      port: servers.master.port,
      connectAttributes: { phxsql_session: String(id) },
    });
    const spared = read(bystander);
    await running(servers.replica, 1);
    await expect(killer.query(`KILL QUERY ${id}`)).rejects.toMatchObject({ errno: 1094 });
    await running(servers.replica, 1);
    await twin.end();
    await eventually('the id is unique again', () => killer.query(`KILL QUERY ${id}`));
    expect(await spared).toMatchObject({ errno: 1317 });
    for (const connection of [bystander, killer]) await connection.end();
  });

  it('KILL QUERY does not hit the next statement, which has begun on a server that the killer reaches later', async () => {
    await using proxy = await servers.proxy();
    const [victim, killer] = [await dial(proxy, plain), await dial(proxy, plain)];
    expect(await who(victim)).toBe('slave');
    // From here on, a new session on the replica waits for the test.
    await locker.query("DO GET_LOCK('gate', 0)");
    await servers.replica.query(`SET GLOBAL init_connect = "DO GET_LOCK('gate', 60), RELEASE_LOCK('gate')"`);
    onTestFinished(async () => void (await servers.replica.query("SET GLOBAL init_connect = ''")));
    const sql = 'SELECT 1 FROM who WHERE SLEEP(60)';
    const first = victim.query(sql).catch((error) => error);
    await running(servers.master, 1, sql);
    const kill = killer.query(`KILL QUERY ${victim.threadId}`);
    expect(await first).toMatchObject({ errno: 1317 });
    const next = read(victim);
    await running(servers.replica, 1);
    await locker.query("DO RELEASE_LOCK('gate')");
    await kill;
    await locker.query('UNLOCK TABLES');
    const outcome = await next;
    await locker.query('LOCK TABLES blocked WRITE');
    expect(outcome).not.toBeInstanceOf(Error);
    for (const connection of [victim, killer]) await connection.end();
  });

  it.each(['master', 'slave'])(
    'an interrupted statement on the %s gets its columns and its error in one TLS record',
    async (hint) => {
      await using proxy = await servers.proxy();
      const [victim, killer] = [
        await dial(proxy, { ...plain, ssl: { rejectUnauthorized: false } }),
        await dial(proxy, plain),
      ];
      const records: Buffer[] = [];
      const { stream } = (victim as unknown as { connection: { stream: Socket } }).connection;
      stream.on('data', (record: Buffer) => records.push(record));
      const sql = `/*phxsql:${hint}*/ SELECT name AS its_column FROM who WHERE SLEEP(60)`;
      const killed = victim.query(sql).catch((error) => error);
      await running(hint === 'master' ? servers.master : servers.replica, 1, sql);
      await killer.query(`KILL QUERY ${victim.threadId}`);
      await killed;
      expect(records.map(String)).toEqual([expect.stringMatching(/its_column.*interrupted/s)]);
      for (const connection of [victim, killer]) await connection.end();
    },
  );

  it('KILL QUERY for an idle session succeeds, and does not hit its next statements', async () => {
    await using proxy = await servers.proxy();
    const [victim, killer] = [await dial(proxy, plain), await dial(proxy, plain)];
    expect(await who(victim)).toBe('slave');
    await killer.query(`KILL QUERY ${victim.threadId}`);
    expect([await who(victim), await who(victim, 'SELECT name FROM who FOR SHARE')]).toEqual(['slave', 'master']);
    for (const connection of [victim, killer]) await connection.end();
  });

  it('works while there is no master', async () => {
    await using proxy = await servers.proxy();
    const [victim, killer] = [await dial(proxy, plain), await dial(proxy, plain)];
    proxy.set({ master: null, closedEpoch: 1, elected: 0, reason: 'fenced' });
    const killed = read(victim);
    await running(servers.replica, 1);
    await killer.query(`KILL QUERY ${victim.threadId}`);
    expect(await killed).toMatchObject({ errno: 1317 });
    for (const connection of [victim, killer]) await connection.end();
  });

  it('KILL CONNECTION ends the read and the session, and the read is not repeated', async () => {
    await using proxy = await servers.proxy();
    const [victim, idle, killer] = [await dial(proxy, plain), await dial(proxy, plain), await dial(proxy, plain)];
    for (const connection of [victim, idle]) connection.on('error', () => {});
    expect(await who(idle)).toBe('slave');
    const killed = read(victim);
    await running(servers.replica, 1);
    await killer.query(`KILL ${victim.threadId}`);
    expect(await killed).toMatchObject({ errno: 1053 });
    await running(servers.replica, 0);
    await killer.query(`KILL CONNECTION ${idle.threadId}`);
    await expect(who(idle)).rejects.toThrow();
    await killer.end();
  });

  it("a KILL at the master's own port ends the session's read on the replica too", async () => {
    await using proxy = await servers.proxy();
    const victim = (await dial(proxy, plain)).on('error', () => {});
    const id = await who(victim, 'SELECT CONNECTION_ID() AS name');
    // Unlike a wait for a lock, this does not end when the client is gone.
    const busy = `SELECT SUM(a.n + h.n) FROM ${[...'abcdefghijk'].map((name) => `digits ${name}`).join()}`;
    const killed = victim.query(busy).catch((error) => error);
    await running(servers.replica, 1, busy);
    await servers.master.query(`KILL ${id}`);
    expect(await killed).toMatchObject({ errno: 1053 });
    await running(servers.replica, 0, busy);
  });

  it('a read that is killed on the master is not repeated there', async () => {
    await using proxy = await servers.proxy();
    const victim = (await dial(proxy, plain)).on('error', () => {});
    const id = await who(victim, 'SELECT CONNECTION_ID() AS name');
    const masterLocker = await dial(proxy, { port: servers.master.port });
    onTestFinished(() => masterLocker.destroy());
    await masterLocker.query('LOCK TABLES blocked WRITE');
    const killed = victim.query(`/*phxsql:master*/ ${BLOCKED_READ}`).catch((error) => error);
    await running(servers.master, 1, `%${BLOCKED_READ}`);
    await servers.master.query(`KILL ${id}`);
    await masterLocker.query('UNLOCK TABLES');
    expect(await killed).toMatchObject({ errno: 1053 });
    await expect(who(victim)).rejects.toThrow();
  });

  it('a refusal names the id that the killer has given', async () => {
    await using proxy = await servers.proxy({ ownPasswords: () => ['own'] });
    const [victim, stranger] = [await dial(proxy, plain), await dial(proxy, { user: 'stranger', password: 's' })];
    const id = await who(victim, 'SELECT CONNECTION_ID() AS name');
    const denied = { errno: 1095, message: `You are not owner of thread ${id}` };
    await expect(stranger.query(`KILL QUERY ${id}`)).rejects.toMatchObject(denied);
    for (const connection of [victim, stranger]) await connection.end();
  });

  it('another account cannot end the read', async () => {
    await using proxy = await servers.proxy();
    const [victim, killer] = [await dial(proxy, plain), await dial(proxy, plain)];
    const stranger = await dial(proxy, { user: 'stranger', password: 's' });
    const killed = read(victim);
    await running(servers.replica, 1);
    await expect(stranger.query(`KILL QUERY ${victim.threadId}`)).rejects.toMatchObject({ errno: 1094 });
    await running(servers.replica, 1);
    await killer.query(`KILL QUERY ${victim.threadId}`);
    await killed;
    for (const connection of [victim, killer, stranger]) await connection.end();
  });

  it('a session that kills itself gets error 1317', async () => {
    await using proxy = await servers.proxy();
    const connection = await dial(proxy, plain);
    connection.on('error', () => {});
    await expect(connection.query(`KILL QUERY ${connection.threadId}`)).rejects.toMatchObject({ errno: 1317 });
    expect(await who(connection)).toBe('slave');
    await expect(connection.query(`KILL ${connection.threadId}`)).rejects.toMatchObject({ errno: 1317 });
    await expect(who(connection)).rejects.toThrow();
  });

  it('on the read-only port, KILL QUERY within TLS reaches the right one of two replicas', async () => {
    await using stack = new AsyncDisposableStack();
    const connections: Connection[] = [];
    for (let worker = 0; worker < 2; worker += 1) {
      const proxy = stack.use(await TestWorker.start({ replicaByAddress: true }));
      proxy.replicas({ node: 2, port: servers.replica.port }, { node: 3, port: servers.master.port });
      const options = { ...plain, port: proxy.worker.ports.ro, ssl: { rejectUnauthorized: false } };
      connections.push(await dial(proxy, options), await dial(proxy, options));
    }
    const [victim, ...killers] = connections as [Connection, ...Connection[]];
    const server = (await who(victim)) === 'slave' ? servers.replica : servers.master;
    const sql = 'SELECT 1 FROM who WHERE SLEEP(60)';
    for (const killer of killers) {
      const killed = victim.query(sql).catch((error) => error);
      await running(server, 1, sql);
      await killer.query(`KILL QUERY ${victim.threadId}`);
      expect(await killed).toMatchObject({ errno: 1317 });
    }
    for (const connection of connections) await connection.end();
  });

  it.skipIf(testMysqlInstall().client === null)('Ctrl-C in the mysql client ends a read on the replica', async () => {
    await using proxy = await servers.proxy();
    const [file, ...prefix] = testMysqlInstall().client!;
    const to = ['--no-defaults', '-h127.0.0.1', `-P${proxy.worker.ports.split}`, '-uplain', `-p${plain.password}`];
    const client: ChildProcess = spawn(file!, [...prefix, ...to, '-e', BLOCKED_READ, 'd']);
    try {
      let errors = '';
      client.stderr?.on('data', (chunk) => {
        errors += chunk;
      });
      const closed = once(client, 'close');
      await running(servers.replica, 1);
      client.kill('SIGINT');
      await closed;
      expect(errors).toContain('ERROR 1317');
    } finally {
      client.kill('SIGKILL');
    }
  });
});
