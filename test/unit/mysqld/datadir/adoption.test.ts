import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { ROOT_PRIVILEGES } from '../../../../mysql/restrictions/privileges.ts';
import { WRITES_ON_MYSQL } from '../../../../mysqld/accounts/accounts.ts';
import { revocations, type ServerFacts, serverFaults, versionFault } from '../../../../mysqld/datadir/adoption.ts';
import { readAdopted } from '../../../../mysqld/host/files/adopted-file.ts';
import { SingleNodeBootstrap } from '../../../../node/main/lone-bootstrap.ts';

const UUID = '3e11fa47-71ca-11e1-9e33-c80aa9429562';
const FINE: ServerFacts = {
  gtidExecuted: `${UUID}:1-9`,
  inBinlog: 'all',
  foreignTables: [],
  preparedXa: 0,
  channels: [],
};

describe('an existing server', () => {
  it('may be adopted if it has no fault', () => {
    expect(serverFaults(FINE)).toEqual([]);
  });

  it.each([
    ['no GTIDs', { gtidExecuted: '' }, /gtid_mode was OFF/, /ON_PERMISSIVE/],
    ['a binlog it lost', { inBinlog: 'missing' }, /gtid_executed lacks/, /shut it down cleanly/],
    ['MyISAM', { foreignTables: [{ name: 'a.t', engine: 'MyISAM' }] }, /not InnoDB: a\.t \(MyISAM\)$/, /ENGINE=InnoDB/],
    ['prepared XA', { preparedXa: 2 }, /2 prepared XA/, /XA COMMIT or XA ROLLBACK/],
    ['a replica', { channels: ['', 'b'] }, /channel the default one, b/, /RESET REPLICA ALL/],
  ] as const)('is refused for %s, with advice', (_, change, what, todo) => {
    const [fault, ...others] = serverFaults({ ...FINE, ...change });
    expect(others).toEqual([]);
    expect(fault?.what).toMatch(what);
    expect(fault?.todo).toMatch(todo);
  });

  it('gets a report of all its faults, with a limited list of tables', () => {
    const foreignTables = Array.from({ length: 30 }, (_, i) => ({ name: `a.t${i}`, engine: 'MEMORY' }));
    const faults = serverFaults({ ...FINE, foreignTables, preparedXa: 1 });
    expect(faults).toHaveLength(2);
    expect(faults[0]?.what).toMatch(/a\.t9 \(MEMORY\) and 20 more$/);
  });

  it.each([
    ['9.7.4', '9.7.4', null],
    ['9.7.1', '9.7.4', null],
    ['9.7.5', '9.7.4', /9\.7\.5/],
    ['8.4.3', '9.7.4', /8\.4\.3/],
    ['8.0.36', '8.4.3', /PHXSQL_MYSQLD|8\.0\.36/],
  ] as const)('of version %s is opened by mysqld %s only within its series', (data, running, what) => {
    const fault = versionFault(data, running);
    if (what === null) expect(fault).toBeNull();
    else expect(fault?.what).toMatch(what);
  });
});

describe('its accounts', () => {
  const of = (grantee: string, ...privileges: readonly string[]) =>
    privileges.map((privilege) => ({ grantee, privilege, on: '*.*' }));
  const on = (place: string, grantee: string, ...privileges: readonly string[]) =>
    of(grantee, ...privileges).map((grant) => ({ ...grant, on: place }));

  it('lose the privileges that could bypass the log, and writes to schema mysql', () => {
    const root = "'root'@'localhost'";
    expect(revocations(of(root, 'SELECT', 'INSERT', 'SUPER', 'SHUTDOWN', 'BINLOG_ADMIN', 'XA_RECOVER_ADMIN'))).toEqual([
      {
        grantee: root,
        taken: ['SUPER', 'SHUTDOWN', 'BINLOG_ADMIN', 'writes on schema mysql'],
        statements: [
          `REVOKE SUPER, SHUTDOWN, BINLOG_ADMIN ON *.* FROM ${root}`,
          `REVOKE INSERT ON mysql.* FROM ${root}`,
        ],
      },
    ]);
  });

  it("keep the privileges that a cluster's root has, and the internal accounts stay unchanged", () => {
    const grants = [
      ...of("'reader'@'%'", 'USAGE'),
      ...of("'root'@'%'", 'MANAGE_DATA_MASKING_POLICY'), // The upgrade to MySQL 9.7 grants it.
      ...of("'watcher'@'%'", 'PROCESS', 'REPLICATION CLIENT', 'SELECT'),
      ...of("'phxsql_agent'@'localhost'", 'SUPER'),
      ...of("'mysql.sys'@'localhost'", 'SYSTEM_USER'),
    ];
    expect(revocations(grants)).toEqual([]);
    const [all] = revocations(of("'a'@'%'", ...ROOT_PRIVILEGES));
    expect(all?.taken).toEqual(['writes on schema mysql']);
    expect(all?.statements).toEqual([
      `REVOKE ${ROOT_PRIVILEGES.filter((each) => WRITES_ON_MYSQL.includes(each)).join(', ')} ON mysql.* FROM 'a'@'%'`,
    ]);
    const excepted = on('not mysql.*', "'a'@'%'", ...WRITES_ON_MYSQL);
    const zones = on('mysql.`time_zone`', "'a'@'%'", 'INSERT', 'DROP');
    expect(revocations([...of("'a'@'%'", ...ROOT_PRIVILEGES), ...excepted, ...zones])).toEqual([]);
  });

  it('lose writes that were granted on schema mysql itself, or on a table there', () => {
    const grants = [
      ...of("'a'@'%'", 'INSERT'),
      ...on('mysql.*', "'a'@'%'", 'SELECT', 'INSERT', 'CREATE ROUTINE'),
      ...on('mysql.`user`', "'b'@'%'", 'SELECT', 'UPDATE'),
      ...on('mysql.*', "'mysql.session'@'localhost'", 'UPDATE'),
    ];
    expect(revocations(grants).flatMap(({ statements }) => statements)).toEqual([
      "REVOKE INSERT, CREATE ROUTINE ON mysql.* FROM 'a'@'%'",
      "REVOKE INSERT ON mysql.* FROM 'a'@'%'",
      "REVOKE UPDATE ON mysql.`user` FROM 'b'@'%'",
    ]);
  });
});

describe('the record of how a node began', () => {
  const inDir = async (work: (dir: string) => Promise<void> | void): Promise<void> => {
    const dir = mkdtempSync(join(tmpdir(), 'phxsql-begin-'));
    try {
      await work(dir);
    } finally {
      rmSync(dir, { recursive: true });
    }
  };

  it('of an adoption is read back as it was written', () =>
    inDir(async (dir) => {
      expect(await readAdopted(dir)).toBeNull();
      const adopted = { gtidSet: `${UUID}:1-9`, serverUuid: UUID, version: '9.7.4' };
      const file = join(dir, 'adopted.json');
      writeFileSync(file, JSON.stringify({ format: 1, ...adopted, binlogs: { path: 'p', lines: [] } }));
      expect(await readAdopted(dir)).toEqual(adopted);
      for (const bad of ['{', '{"format":2}', JSON.stringify({ format: 1, ...adopted, gtidSet: 'x' })]) {
        writeFileSync(file, bad);
        await expect(readAdopted(dir)).rejects.toMatchObject({ code: 'CONFIG_INVALID' });
      }
    }));

  const lone = { alone: true, adopted: false, until: null, wallMs: Date.parse('2026-12-30T23:59:59Z') };

  it('keeps a node that bootstrapped alone from bootstrapping again after it has lost its store', () =>
    inDir((dataDir) => {
      const first = new SingleNodeBootstrap({ ...lone, dataDir });
      first.poll(false);
      expect([first.joins, first.listens]).toEqual([false, true]);
      // Its data would be replaced by that of whoever calls.
      expect(new SingleNodeBootstrap({ ...lone, dataDir, adopted: true }).listens).toBe(false);
      first.poll(true);
      expect(new SingleNodeBootstrap({ ...lone, dataDir }).joins).toBe(true);
      // With others in its configuration those are asked, as ever.
      expect(new SingleNodeBootstrap({ ...lone, dataDir, alone: false }).joins).toBe(false);
    }));

  it.each([
    ['on the last day', { until: '2026-12-30' }, false],
    ['after it, with a new disk: it waits for the members', { until: '2026-12-29' }, true],
    ['the same, with a server that was adopted since', { until: '2026-12-29', adopted: true }, false],
    ['the same, with others in its configuration', { until: '2026-12-29', alone: false }, false],
  ])('is missing, so the configuration decides whether the node may bootstrap: %s', (_, more, joins) =>
    inDir((dataDir) => {
      expect(new SingleNodeBootstrap({ ...lone, dataDir, ...more }).joins).toBe(joins);
    }),
  );
});
