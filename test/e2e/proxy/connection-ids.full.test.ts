/** Checks that a KILL which arrives at another server than its statement hits nobody there. */

import type { Connection, RowDataPacket } from 'mysql2/promise';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { switchOff } from '../../../base/rules.ts';
import { DEFAULT_SPLIT_LIMITS } from '../../../proxy/split/host.ts';
import { DEFAULT_SPLIT_SETTINGS } from '../../support/fakes/split-settings.ts';
import { createConnection } from '../../support/mysql-client.ts';
import type { TestMysqld } from '../../support/mysqld.ts';
import { FULL } from '../../support/tier.ts';
import { TestWorker } from '../../unit/proxy/fakes.ts';
import { account, TwoServers, who } from './two-servers.ts';

const SESSIONS = 12;

describe.runIf(FULL)('the connection ids of different servers', () => {
  let servers: TwoServers;

  beforeAll(async () => {
    servers = await TwoServers.start();
    await servers.both("CREATE USER phxsql_proxy IDENTIFIED BY 'own'");
  });
  afterAll(() => servers?.[Symbol.asyncDispose]());

  async function start(): Promise<TestWorker> {
    const split = {
      limits: DEFAULT_SPLIT_LIMITS,
      settings: { ...DEFAULT_SPLIT_SETTINGS, ownPasswords: () => ['own'] },
    };
    const proxy = await TestWorker.start({ distinctIds: true }, { split });
    proxy.set({ idStep: 3 });
    proxy.master(1, servers.master.port, 1);
    proxy.replicas({ node: 2, port: servers.replica.port });
    return proxy;
  }

  async function open(port: number): Promise<Connection> {
    const connection = await createConnection({
      host: '127.0.0.1',
      port,
      ...account,
      ssl: { rejectUnauthorized: false },
    });
    connection.on('error', () => {}); // A failover or a KILL may end it.
    onTestFinished(() => connection.destroy());
    return connection;
  }

  const openMany = (port: number): Promise<Connection[]> =>
    Promise.all(Array.from({ length: SESSIONS }, () => open(port)));

  /** Opens sessions, and returns the ids that their server has for them. */
  async function idsAt(port: number): Promise<number[]> {
    const ids = (await openMany(port)).map((connection) => who(connection, 'SELECT CONNECTION_ID() AS name'));
    return (await Promise.all(ids)).map(Number);
  }

  /** Brings both servers to the same next id, so that their ids would collide. */
  async function levelIds(): Promise<void> {
    const nextOf = async ({ port }: TestMysqld): Promise<number> => (await open(port)).threadId;
    let [master, replica] = [await nextOf(servers.master), await nextOf(servers.replica)];
    while (master < replica) master = await nextOf(servers.master);
    while (replica < master) replica = await nextOf(servers.replica);
  }

  /** Returns how many of the ids MySQL has found. */
  async function killAll(port: number, ids: readonly number[]): Promise<number> {
    const killer = await open(port);
    let found = 0;
    for (const id of ids) {
      const errno = await killer.query(`KILL QUERY ${id}`).then(
        () => 0,
        (error: { errno: number }) => error.errno,
      );
      if (errno !== 1094) found += 1;
    }
    return found;
  }

  async function hitsAfterFailover(port: 'rw' | 'split'): Promise<number> {
    await levelIds();
    await using proxy = await start();
    const ids = (await openMany(proxy.worker.ports.rw)).map(({ threadId }) => threadId);
    proxy.master(2, servers.replica.port, 2);
    await openMany(proxy.worker.ports[port]);
    // The proxy's own connection, on which it looks up accounts, takes any id.
    const own = await servers.replica.query<{ id: number }>(
      "SELECT id AS id FROM performance_schema.processlist WHERE user = 'phxsql_proxy'",
    );
    return await killAll(
      proxy.worker.ports.rw,
      ids.filter((each) => !own.some(({ id }) => Number(id) === each)),
    );
  }

  it.each(['rw', 'split'] as const)('an id from before a failover hits no session of port %s', async (port) => {
    expect(await hitsAfterFailover(port)).toBe(0);
  });

  it('without connection-ids-are-distinct, an id from before a failover hits a session', async () => {
    onTestFinished(switchOff('connection-ids-are-distinct'));
    expect(await hitsAfterFailover('rw')).toBeGreaterThan(0);
  });

  it('an id from another server hits nobody on the read-only port, and its own ids still work', async () => {
    await levelIds();
    await using proxy = await start();
    const { rw, ro } = proxy.worker.ports;
    const [ofMaster, ofReplica] = [await idsAt(rw), await idsAt(ro)];
    expect([await killAll(ro, ofMaster), await killAll(rw, ofReplica)]).toEqual([0, 0]);
    expect([await killAll(rw, ofMaster), await killAll(ro, ofReplica)]).toEqual([SESSIONS, SESSIONS]);
  });

  it('follow the new member list after a member was added', async () => {
    await using proxy = await start();
    proxy.set({ idStep: 4 });
    const remainders = (await idsAt(proxy.worker.ports.ro)).map((id) => id % 4);
    expect(new Set(remainders)).toEqual(new Set([2]));
  });

  it('connection_control, which holds skipped connections, does not make them pile up', async () => {
    await servers.master.query("INSTALL PLUGIN CONNECTION_CONTROL SONAME 'connection_control.so'");
    await servers.master.query('SET GLOBAL connection_control_min_connection_delay = 5000');
    await using proxy = await start();
    for (let i = 0; i < 2 * SESSIONS; i += 1) {
      const [rows] = await (await open(proxy.worker.ports.rw)).query<RowDataPacket[]>('SELECT 1 AS n');
      expect(rows).toEqual([{ n: 1 }]);
    }
    const [row] = await servers.master.query<{ Value: string }>("SHOW GLOBAL STATUS LIKE 'Connection_control_delay%'");
    expect(Number(row?.Value)).toBeGreaterThan(0);
    expect(Number(row?.Value)).toBeLessThan(SESSIONS / 2);
  });
});
