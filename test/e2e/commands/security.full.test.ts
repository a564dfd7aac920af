import { execFile } from 'node:child_process';
import { globSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { request } from 'node:https';
import { connect } from 'node:net';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { INTERNAL_ACCOUNTS, type InternalAccount, internalPassword, rpcToken } from '../../../base/accounts.ts';
import type { MysqlInstall } from '../../../base/mysql-install.ts';
import { rpcAddress } from '../../../base/topology.ts';
import { existingCluster, statusSourceOf } from '../../../cli/local/cluster-dir.ts';
import { createAuthority, issue, loadAuthority } from '../../../config/pki/authority.ts';
import { mysqlRequest } from '../../../config/pki/certificates.ts';
import type { NodeState } from '../../../observe/status/status.ts';
import { createBinlogsvrClient } from '../../../proto/binlogsvr-client.ts';
import { type HostPort, TestCluster } from '../../support/cluster.ts';
import { diverge } from '../../support/faults/diverge.ts';
import { createConnection } from '../../support/mysql-client.ts';
import { fetchWithToken } from '../../support/node-http.ts';
import { PlainServer } from '../../support/plain-server.ts';
import { FULL } from '../../support/tier.ts';
import { eventually } from '../../support/wait.ts';

const run = promisify(execFile);

describe.skipIf(!FULL)('the secrets and certificates of a cluster', () => {
  let cluster: TestCluster;
  let secret: string;

  beforeAll(async () => {
    cluster = await TestCluster.start();
    secret = readFileSync(join(cluster.dir, 'cluster.secret'), 'utf8').trim();
    const { nodes } = await cluster.healthy();
    await cluster.sql(nodes[0]!.rw, 'CREATE DATABASE s');
    await cluster.sql(nodes[0]!.rw, 'CREATE TABLE s.t (id INT PRIMARY KEY)');
  });
  afterAll(async () => {
    await cluster?.[Symbol.asyncDispose]();
  });

  const ca = (): string => join(cluster.dir, 'ca', 'ca.pem');
  const rootPassword = (): string => readFileSync(join(cluster.dir, 'root.password'), 'utf8').trim();
  /** The port of the mysqld that answered a client who verifies its certificate and name. */
  const verified = async ({ port }: HostPort, host = 'localhost', authority = ca()): Promise<number> => {
    const ssl = { ca: readFileSync(authority), verifyIdentity: true, rejectUnauthorized: true };
    const connection = await createConnection({
      host,
      port,
      user: 'root',
      password: rootPassword(),
      ssl,
      connectTimeout: 20_000,
    });
    try {
      const [rows] = await connection.query(
        "SELECT @@port AS port, (SELECT VARIABLE_VALUE FROM performance_schema.session_status WHERE VARIABLE_NAME = 'Ssl_cipher') AS cipher",
      );
      const [row] = rows as { port: number; cipher: string }[];
      expect(row?.cipher).not.toBe('');
      return row!.port;
    } finally {
      connection.destroy();
    }
  };
  const verifiedByCli = async ({ port }: HostPort): Promise<number> => {
    const { client } = JSON.parse(readFileSync(join(cluster.dir, 'mysql.json'), 'utf8')) as MysqlInstall;
    const [file, ...args] = client as [string, ...string[]];
    const flags = ['--no-defaults', '-h', '127.0.0.1', '-P', String(port), '-u', 'root', '-N', '-e', 'SELECT @@port'];
    const tls = ['--ssl-mode=VERIFY_IDENTITY', `--ssl-ca=${ca()}`];
    const { stdout } = await run(file, [...args, ...flags, ...tls], {
      env: { ...process.env, MYSQL_PWD: rootPassword() },
      timeout: 60_000,
    });
    return Number(stdout.trim());
  };

  test('a client that verifies identity reaches the master at any port, before and after a failover', async () => {
    const before = await cluster.healthy();
    const old = before.nodes.find(({ id }) => id === before.master)!;
    for (const node of before.nodes) expect(await verified(node.rw)).toBe(old.mysql.port);
    expect(await verifiedByCli(old.rw)).toBe(old.mysql.port);
    const entry = before.nodes.find(({ id }) => id !== before.master)!;
    process.kill(old.pids.mysqld!, 'SIGKILL');
    const reached = await eventually('another master answers a client that verifies', async () => {
      const port = await verified(entry.rw);
      return port === old.mysql.port ? null : port;
    });
    expect(await verifiedByCli(entry.rw)).toBe(reached);
    await cluster.healthy();
  });

  test('a client that verifies with another authority or another host name cannot connect', async () => {
    const [node] = (await cluster.healthy()).nodes;
    const as = (host: string, authority: string) =>
      createConnection({
        host,
        // The connection goes to the same port, whichever host name the client uses.
        stream: () => connect(node!.rw.port, '127.0.0.1'),
        user: 'root',
        password: rootPassword(),
        ssl: { ca: authority, verifyIdentity: true, rejectUnauthorized: true },
      });
    const own = readFileSync(ca(), 'utf8');
    (await as('localhost', own)).destroy();
    await expect(as('db.example.com', own)).rejects.toThrow(/does not match certificate's altnames/);
    // This authority is valid and has the same name as the cluster's.
    const other = await createAuthority(existingCluster(cluster.dir).name, Date.now());
    await expect(as('localhost', other.certificate)).rejects.toThrow(/certificate/);
  });

  test('rotated certificates are used without a restart, also those of another authority', async () => {
    const before = await cluster.healthy();
    const pids = ({ nodes }: { nodes: readonly NodeState[] }) =>
      nodes.map(({ pids: each }) => [each.mysqld, each.binlogsvr, each.agent]);
    const serials = async (): Promise<string[]> => {
      const shown = JSON.parse(await cluster.cli(['ca', 'show', '--json'])) as { file: string; serial: string }[];
      return shown.map(({ serial }) => serial);
    };
    const old = await serials();
    await cluster.cli(['ca', 'rotate', '--authority']);
    const now = await serials();
    expect(now.filter((serial) => old.includes(serial))).toEqual([]);
    // Trusting only the new authority must be enough, because it has issued the certificate of every mysqld.
    for (const node of before.nodes) {
      await eventually(`the mysqld of node ${node.id}`, () => verified(node.mysql));
      await eventually(`the read-only port of node ${node.id}`, () => verified(node.ro));
      await eventually(`the master behind node ${node.id}`, () => verified(node.rw));
    }
    const after = await cluster.healthy();
    expect({ epoch: after.epoch, pids: pids(after) }).toEqual({ epoch: before.epoch, pids: pids(before) });
  });

  test('the internal accounts can do nothing beyond their purpose', async () => {
    const { nodes } = await cluster.healthy();
    const [node] = nodes;
    const as = (account: InternalAccount, { host, port }: HostPort) =>
      createConnection({
        host,
        port,
        user: INTERNAL_ACCOUNTS[account],
        password: internalPassword(secret, account),
        connectTimeout: 10_000,
      });
    const doors = [node!.rw, node!.ro, node!.split!, node!.mysql];
    for (const port of doors) {
      for (const account of ['agent', 'sync', 'replica'] as const) {
        await expect(as(account, port), `${account} at ${port.port}`).rejects.toMatchObject({ errno: 1045 });
      }
    }
    // The clone account can log in from anywhere, but can only clone.
    const clone = await as('clone', node!.rw);
    for (const statement of [
      'SELECT * FROM s.t',
      'SELECT * FROM mysql.user',
      'CREATE DATABASE x',
      'SHUTDOWN',
      'SET GLOBAL super_read_only=1',
    ]) {
      await expect(clone.query(statement), statement).rejects.toMatchObject({ errno: expect.any(Number) });
    }
    clone.destroy();
    // The verify account can read the users' tables on any port, and nothing else.
    for (const door of doors) {
      const verify = await as('verify', door);
      await expect(verify.query('SELECT * FROM s.t'), `at ${door.port}`).resolves.toBeDefined();
      for (const statement of [
        'SELECT * FROM mysql.user',
        'SELECT * FROM mysql.slave_master_info',
        'SELECT * FROM performance_schema.events_statements_history',
        'INSERT INTO s.t VALUES (9)',
        'CREATE DATABASE x',
        "ALTER USER 'root'@'%' IDENTIFIED BY 'mine'",
        'SHUTDOWN',
        'SET GLOBAL super_read_only=1',
      ]) {
        // A read-only server may report that before it checks the privileges.
        const readOnly = door === node!.ro || door === node!.mysql ? [1290] : [];
        const refused = { errno: expect.toBeOneOf([1044, 1142, 1227, ...readOnly]) };
        await expect(verify.query(statement), `${statement} at ${door.port}`).rejects.toMatchObject(refused);
      }
      verify.destroy();
    }
    await expect(as('verify', node!.dump)).rejects.toMatchObject({ errno: 1045 });
  });

  test('root loads named time zones', async () => {
    const { nodes } = await cluster.healthy();
    const { rw } = nodes[0]!;
    // What mysql_tzinfo_to_sql writes.
    const load = `TRUNCATE TABLE mysql.time_zone; TRUNCATE TABLE mysql.time_zone_name; TRUNCATE TABLE mysql.time_zone_transition;
      TRUNCATE TABLE mysql.time_zone_transition_type; INSERT INTO mysql.time_zone (Use_leap_seconds) VALUES ('N');
      SET @id = LAST_INSERT_ID(); INSERT INTO mysql.time_zone_name (Name, Time_zone_id) VALUES ('Moon/Base', @id);
      INSERT INTO mysql.time_zone_transition_type VALUES (@id, 0, 7200, 0, 'MBT')`;
    await cluster.sql(rw, load);
    await cluster.converged();
    for (const { ro } of nodes) {
      const [row] = await cluster.sql(ro, "SELECT CONVERT_TZ('2026-01-01 12:00', '+00:00', 'Moon/Base') AS there");
      expect(String((row as { there: unknown }).there)).toContain('14:00');
    }
  });

  test('root can kill the sessions of applications, but not those of the cluster', async () => {
    const { nodes } = await cluster.healthy();
    const { rw } = nodes[0]!;
    await cluster.sql(rw, "CREATE USER app IDENTIFIED BY 'app'");
    const app = await createConnection({ ...rw, user: 'app', password: 'app' });
    app.on('error', () => {});
    const running = app.query('SELECT SLEEP(60), CONNECTION_ID()').catch((error: Error) => error.message);
    const sessionOf = async (user: string): Promise<number> => {
      const found = await cluster.sql(rw, 'SELECT ID FROM information_schema.PROCESSLIST WHERE USER = ? LIMIT 1', [
        user,
      ]);
      return (found as { ID: number }[])[0]?.ID ?? 0;
    };
    const id = await eventually('its session', () => sessionOf('app'));
    await expect(cluster.sql(rw, `KILL ${id}`)).rejects.toThrow(/not owner/);
    await cluster.sql(rw, `CALL mysql.phxsql_kill_query(${id})`);
    expect(await running).toMatchObject([[{ 'SLEEP(60)': 1 }], {}]);
    await app.query('DO 1');
    await cluster.sql(rw, `CALL mysql.phxsql_kill(${id})`);
    await expect(app.query('DO 1')).rejects.toThrow();
    for (const user of [INTERNAL_ACCOUNTS.agent, INTERNAL_ACCOUNTS.sync]) {
      const own = await sessionOf(user);
      expect(own).toBeGreaterThan(0);
      await expect(cluster.sql(rw, `CALL mysql.phxsql_kill(${own})`), user).rejects.toThrow(/no application has/);
    }
    await cluster.healthy();
  });

  test('a stock replica follows the dump port from the first transaction on, with accounts of its own', async () => {
    const { nodes, gtid } = await cluster.converged();
    const { host, port } = nodes[0]!.dump;
    const follower = await PlainServer.make(join(cluster.dir, 'follower'));
    try {
      const settings = ['--gtid-mode=ON', '--enforce-gtid-consistency=ON', '--replicate-wild-ignore-table=mysql.%'];
      await follower.start([...settings, '--server-id=4242']);
      const login = `SOURCE_USER='${INTERNAL_ACCOUNTS.replica}', SOURCE_PASSWORD='${internalPassword(secret, 'replica')}'`;
      await follower.query(
        `CHANGE REPLICATION SOURCE TO SOURCE_HOST='${host}', SOURCE_PORT=${port}, ${login}, SOURCE_AUTO_POSITION=1, SOURCE_SSL=1`,
        'START REPLICA',
      );
      await eventually('it has all transactions', async () => {
        const [row] = await follower.query<{ has: number }>(`SELECT GTID_SUBSET('${gtid}', @@gtid_executed) AS has`);
        return row?.has === 1;
      });
      expect(await follower.query("SELECT user FROM mysql.user WHERE host = '%'")).toEqual([]);
      await follower.query('SELECT * FROM s.t');
    } finally {
      await follower.kill();
    }
  });

  test('the dump port checks the password of the replica account at each login, and refuses root and other SQL', async () => {
    const { nodes } = await cluster.healthy();
    const { host, port } = nodes[0]!.dump;
    const ssl = { ca: readFileSync(ca()), verifyIdentity: true };
    const user = INTERNAL_ACCOUNTS.replica;
    const password = internalPassword(secret, 'replica');
    await expect(createConnection({ host, port, user: 'root', password: rootPassword() })).rejects.toMatchObject({
      errno: 1045,
    });
    await expect(createConnection({ host, port, user, password: 'guessed' })).rejects.toMatchObject({ errno: 1045 });
    await expect(createConnection({ host, port, user, password: '' })).rejects.toMatchObject({ errno: 1045 });
    const plain = await createConnection({ host, port, user, password });
    const secured = await createConnection({ host: 'localhost', port, user, password, ssl });
    for (const connection of [plain, secured]) {
      for (const statement of [
        'DROP DATABASE s',
        'INSERT INTO s.t VALUES (1)',
        'SELECT * FROM s.t',
        'SHUTDOWN',
        'SELECT * FROM mysql.user',
        'SET GLOBAL read_only = 0',
      ]) {
        const outcome = await connection.query(statement).then(
          ([rows]) => JSON.stringify(rows),
          (error: { errno: number }) => `error ${error.errno}`,
        );
        expect([statement, outcome]).toEqual([statement, expect.stringMatching(/^error \d+$/)]);
      }
      connection.destroy();
    }
    expect(await cluster.sql(nodes[0]!.rw, 'SELECT COUNT(*) AS n FROM s.t')).toEqual([{ n: 0 }]);
  });

  test('no secret appears in arguments, environments, logs, the status, or anything that clients can read', async () => {
    const { nodes } = await cluster.healthy();
    const secrets = new Map<string, string>([
      ['the secret of the cluster', secret],
      ['the token of calls', rpcToken(secret)],
      ["root's password", rootPassword()],
      ...Object.keys(INTERNAL_ACCOUNTS).map((name): [string, string] => [
        `the password of ${name}`,
        internalPassword(secret, name as InternalAccount),
      ]),
    ]);
    for (const file of ['ca/ca.key', 'node-1/node.pem', 'ca/admin.pem', 'node-1/mysql.pem']) {
      const [, key = ''] = /PRIVATE KEY-----\n(.{40})/.exec(readFileSync(join(cluster.dir, file), 'utf8')) ?? [];
      expect(key).not.toBe('');
      secrets.set(`the key of ${file}`, key);
    }
    const found: string[] = [];
    const look = (where: string, text: string): void => {
      for (const [what, value] of secrets) if (text.includes(value)) found.push(`${what} in ${where}`);
    };
    const pids = nodes.flatMap(({ pids: each }) => [
      each.supervisor,
      each.mysqld,
      each.binlogsvr,
      each.agent,
      each.monitor,
      ...each.proxy,
    ]);
    const living = pids.filter((pid) => pid !== null);
    expect(living.length).toBeGreaterThan(14);
    for (const pid of living) {
      for (const file of ['cmdline', 'environ'])
        look(`/proc/${pid}/${file}`, readFileSync(`/proc/${pid}/${file}`, 'latin1'));
    }
    const logs = ['log', ...nodes.map(({ id }) => `node-${id}/log`)].flatMap((folder) =>
      readdirSync(join(cluster.dir, folder)).map((name) => join(cluster.dir, folder, name)),
    );
    expect(logs.length).toBeGreaterThan(12);
    for (const file of logs) look(file, readFileSync(file, 'latin1'));
    const stored = globSync(join(cluster.dir, 'node-1/store/**/*.{log,ldb,seg}'))
      .map((file) => readFileSync(file, 'latin1'))
      .join('');
    expect(stored.includes(INTERNAL_ACCOUNTS.clone), 'the accounts are made in the replicated log').toBe(true);
    look('the replicated log', stored);
    look('status', await cluster.cli(['status', '--json', '--timeout', '20']));
    for (const { http } of nodes) {
      for (const path of ['/status', '/cluster', '/metrics', '/health', '/events', '/page-data', '/history']) {
        look(`http ${path}`, await (await fetchWithToken(cluster, http, path)).text());
      }
    }
    for (const { ro } of nodes) {
      for (const table of [
        'mysql.slave_master_info',
        'mysql.user',
        'performance_schema.replication_connection_configuration',
        'performance_schema.threads',
        'information_schema.PROCESSLIST',
      ]) {
        look(table, JSON.stringify(await cluster.sql(ro, `SELECT * FROM ${table}`)));
      }
    }
    expect(found).toEqual([]);
  });

  test('a switchover over HTTPS needs the token', async () => {
    const { nodes, master } = await cluster.healthy();
    const node = nodes.find(({ id }) => id !== master)!;
    const token = 'e'.repeat(64);
    const tokenFile = join(cluster.dir, 'http.token');
    writeFileSync(tokenFile, `${token}\n`, { mode: 0o600 });
    const config = join(cluster.nodeDir(node.id), 'node.toml');
    const was = readFileSync(config, 'utf8');
    writeFileSync(config, `${was}\n[http]\ntls = true\ntoken_file = "${tokenFile}"\n`);
    await cluster.cli(['node', 'restart', String(node.id)]);
    const ask = (path: string, body?: string, authorization = ''): Promise<{ code: number; text: string }> =>
      new Promise((resolve, reject) => {
        const { host, port } = node.http;
        const method = body === undefined ? 'GET' : 'POST';
        const options = {
          host,
          port,
          path,
          method,
          headers: { authorization },
          ca: readFileSync(ca()),
          timeout: 30_000,
        };
        const asked = request(options, (answer) => {
          let text = '';
          answer.on('data', (chunk) => (text += chunk));
          answer.on('end', () => resolve({ code: answer.statusCode ?? 0, text }));
        });
        asked.on('error', reject);
        asked.end(body);
      });
    const page = await eventually('the page', () => ask('/', undefined, `Bearer ${token}`));
    expect(page).toMatchObject({ code: 200, text: expect.stringContaining('<html') });
    expect(JSON.parse((await ask('/page-data', undefined, `Bearer ${token}`)).text)).toMatchObject({
      self: node.id,
      actions: true,
    });
    const to = JSON.stringify({ to: node.id });
    expect((await ask('/switchover', to)).code).toBe(401);
    expect((await ask('/switchover', to, `Bearer ${token}e`)).code).toBe(401);
    expect((await cluster.healthy()).master).toBe(master);
    expect(await ask('/switchover', to, `Bearer ${token}`)).toMatchObject({ code: 200 });
    expect((await cluster.healthy()).master).toBe(node.id);
    expect(await cluster.cli(['events', '--kind', 'command'])).toMatch(/switchover over HTTP.*127\.0\.0\.1/);
    writeFileSync(config, was);
    await cluster.cli(['node', 'restart', String(node.id)]);
    await cluster.healthy();
  });

  test("mysqld shows the user's own certificates, and clients, clones and verify trust them", async () => {
    const { nodes } = await cluster.healthy();
    const company = await createAuthority('company', Date.now());
    const companyFile = join(cluster.dir, 'company.pem');
    writeFileSync(companyFile, company.certificate);
    const authority = await loadAuthority(company, companyFile);
    const configs = nodes.map(({ id }) => join(cluster.nodeDir(id), 'node.toml'));
    const were = configs.map((file) => readFileSync(file, 'utf8'));
    for (const [i, { id }] of nodes.entries()) {
      const own = join(cluster.nodeDir(id), 'own.pem');
      writeFileSync(own, await issue(authority, mysqlRequest(id, ['db.example.com'], []), Date.now()), { mode: 0o600 });
      const text = were[i]!.replace(/^mysql = ".*"$/m, `mysql = "${own}"\nmysql_ca = "${companyFile}"`);
      expect(text).toContain(own);
      writeFileSync(configs[i]!, text);
    }
    await cluster.cli(['node', 'restart', '--all'], 300_000);
    await cluster.healthy();
    for (const { rw, ro, split } of nodes) {
      for (const port of [rw, ro]) await verified(port, 'localhost', companyFile);
      // The port uses TLS with clients, but not with a mysqld on this machine.
      const ssl = { ca: company.certificate, verifyIdentity: true };
      const at = { host: 'localhost', port: split!.port, user: 'root', password: rootPassword() };
      (await createConnection({ ...at, ssl })).destroy();
    }
    await expect(verified(nodes[0]!.ro)).rejects.toThrow(/certificate/);

    await cluster.sql(nodes[0]!.rw, 'CREATE DATABASE data; CREATE TABLE data.t (id INT PRIMARY KEY, v LONGBLOB)');
    await cluster.converged();
    const [slave] = await cluster.replicas();
    await diverge(cluster, slave!, 1);
    const log = join(cluster.nodeDir(slave!.id), 'log', 'agent.log');
    await eventually('a copy of another node', () => readFileSync(log, 'utf8').includes('"the re-clone has finished"'));
    await cluster.healthy();
    await cluster.converged();
    // The command also fails if a node could not be compared.
    await cluster.cliAt(['verify', '--config', configs[0]!]);

    // mysqld refuses a renewal from an authority that it lacks, and takes it with its intermediate once it has that.
    const [root, between] = [join(cluster.dir, 'root'), join(cluster.dir, 'between')];
    const make = ['req', '-x509', '-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:P-256', '-nodes'];
    const files = (name: string) => ['-keyout', `${name}.key`, '-out', `${name}.pem`];
    await run('openssl', [...make, ...files(root), '-subj', '/CN=root']);
    await run('openssl', [...make, ...files(between), '-subj', '/CN=b', '-CA', `${root}.pem`, '-CAkey', `${root}.key`]);
    const pair = { certificate: readFileSync(`${between}.pem`, 'utf8'), key: readFileSync(`${between}.key`, 'utf8') };
    const request = mysqlRequest(slave!.id, ['db.example.com'], []);
    const renewed = await issue(await loadAuthority(pair, 'the test'), request, Date.now());
    writeFileSync(join(cluster.nodeDir(slave!.id), 'own.pem'), renewed + pair.certificate);
    const isRefused = async () =>
      (await cluster.status()).warnings.some((each) => /presents one that ends on \w/.test(each));
    await eventually('the refusal', isRefused);
    writeFileSync(companyFile, `${company.certificate}${readFileSync(`${root}.pem`, 'utf8')}`);
    await eventually('the reload', async () => !(await isRefused()));
    await verified(slave!.mysql, 'localhost', `${root}.pem`);

    for (const [i, file] of configs.entries()) writeFileSync(file, were[i]!);
    await cluster.cli(['node', 'restart', '--all'], 300_000);
    expect(await verified((await cluster.healthy()).nodes[0]!.rw)).toBeGreaterThan(0);
  });

  test('the secret is replaced, and with it every password and token', async () => {
    const before = await cluster.healthy();
    const old = secret;
    await cluster.cli(['secret', 'rotate'], 600_000);
    secret = readFileSync(join(cluster.dir, 'cluster.secret'), 'utf8').trim();
    expect(secret).toMatch(/^[0-9a-f]{64}$/);
    expect(secret).not.toBe(old);
    const { nodes, epoch } = await cluster.healthy();
    expect(epoch).toBeGreaterThan(before.epoch);
    await cluster.sql(nodes[0]!.rw, 'INSERT INTO s.t VALUES (7)');
    const { security } = statusSourceOf(cluster.dir, existingCluster(cluster.dir));
    for (const { id, rpc, dump, rw } of nodes) {
      await using stale = createBinlogsvrClient(
        rpcAddress({ host: rpc.host, rpc: rpc.port }),
        { ...security, clusterSecret: old },
        id,
      );
      await expect(stale.status(10_000)).rejects.toMatchObject({ code: 'PEER_REFUSED' });
      const logIn = (
        account: InternalAccount,
        with_: string,
        at: { host: string; port: number } | { socketPath: string },
      ) =>
        createConnection({ ...at, user: INTERNAL_ACCOUNTS[account], password: internalPassword(with_, account) }).then(
          (connection) => connection.destroy(),
          (error: { errno: number }) => error.errno,
        );
      const socket = { socketPath: await cluster.socketOf(id) };
      expect([await logIn('replica', old, dump), await logIn('replica', secret, dump)]).toEqual([1045, undefined]);
      expect([await logIn('clone', old, rw), await logIn('clone', secret, rw)]).toEqual([1045, undefined]);
      for (const account of ['agent', 'sync'] as const) {
        expect([account, await logIn(account, old, socket), await logIn(account, secret, socket)]).toEqual([
          account,
          1045,
          undefined,
        ]);
      }
    }
  });
});
