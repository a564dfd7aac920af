import {
  appendFileSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statfsSync,
  symlinkSync,
  truncateSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, dirname, join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { FileLock } from '../../../../base/system/file-lock.ts';
import { copyFiles } from '../../../../migrate/snapshot/copy-files.ts';
import { doubtsAbout } from '../../../../migrate/snapshot/data-doubts.ts';
import { requireMysqlOf, settingsOf } from '../../../../migrate/snapshot/data-settings.ts';
import { type FoundData, findData, refuseOverlap } from '../../../../migrate/snapshot/find-data.ts';
import { type Candidate, chooseNewest } from '../../../../migrate/snapshot/newest-data.ts';
import { GtidSet } from '../../../../mysql/gtid/gtid-set.ts';
import { nodePaths } from '../../../../mysqld/host/files/node-paths.ts';

let home = '';
beforeEach(() => {
  home = mkdtempSync(join(tmpdir(), 'phx-snapshot-'));
});
afterEach(() => rmSync(home, { recursive: true, force: true }));

const at = (path: string): string => join(home, path);
function write(path: string, content: string | Buffer = 'x'): void {
  mkdirSync(dirname(at(path)), { recursive: true });
  writeFileSync(at(path), content);
}
function node(name: string, ...files: readonly string[]): FoundData {
  for (const file of ['mysql.ibd', ...files]) write(join(name, 'mysql', file));
  return { datadir: at(join(name, 'mysql')), nodeDir: at(name) };
}
const find = (path: string): Promise<readonly FoundData[]> => findData(at(path), () => {});

describe('finding the data', () => {
  it("takes a node's directory, its folder mysql, and a folder that was set aside", async () => {
    const data = node('n');
    write('n/mysql.set-aside-1/mysql.ibd');
    expect(await find('n')).toEqual([data]);
    expect(await find('n/mysql')).toEqual([data]);
    expect(await find('n/mysql.set-aside-1')).toEqual([{ datadir: at('n/mysql.set-aside-1'), nodeDir: null }]);
  });

  it("passes over a cluster's witness, and a node that was being cloned", async () => {
    const [first] = [node('c/node-1'), node('c/node-2')];
    write('c/node-2/run/reprovision.json');
    write('c/node-3/node.toml');
    expect(await find('c')).toEqual([first]);
  });

  it('refuses a directory that is missing or has no data', async () => {
    await expect(find('none')).rejects.toThrow('it does not exist');
    await expect(find('.')).rejects.toThrow('there is no MySQL data in it');
  });

  it.each(['run/reprovision.json', 'mysql/#clone/#status_in_progress'])('refuses data with %s', async (file) => {
    node('n');
    write(join('n', file));
    for (const path of ['n', 'n/mysql']) await expect(find(path)).rejects.toThrow('was being replaced by a clone');
  });

  it('refuses a whole cluster if the data of one node is in use', async () => {
    node('c/node-1');
    await using _lock = await FileLock.tryAcquire(join(node('c/node-2').datadir, 'mysql.ibd'));
    await expect(find('c')).rejects.toMatchObject({ code: 'DIR_IN_USE' });
  });

  it('refuses a new cluster in the snapshot or around it, also through a link', () => {
    node('n');
    symlinkSync(at('n'), at('link'));
    for (const target of ['n', 'n/new/deep', 'link/new', '.']) {
      expect(() => refuseOverlap(at('n'), at(target))).toThrow('it overlaps with the copy');
    }
    expect(() => refuseOverlap(at('n'), at('n2'))).not.toThrow();
  });
});

describe('copying the files', () => {
  const copied = async (data: FoundData): Promise<readonly string[]> => {
    await copyFiles(data, at('copy'), {});
    return readdirSync(at('copy'), { recursive: true, encoding: 'utf8' }).sort();
  };
  const withBinlogs = (): FoundData => {
    write('n/mysql/binlog.index', './binlog.000001\n/original/mysql/binlog.000002\n');
    return node('n', 'binlog.000001', 'binlog.000002');
  };

  it("leaves out the original's identity, notes and logs, but no schema or tablespace with such a name", async () => {
    const ofCluster = ['auto.cnf', 'private_key.pem', 'phxsql_history', 'phxsql_cut_gtids', 'binlog.+3/x', 'REASON'];
    const logs = ['relay.index', 'relay.000004', 'relay-phxsql_source.000001', 'binlog.000001.discarded'];
    const kept = ['phxsql_app/t.ibd', 'phxsql_space.ibd', 'relay.ibd', 'relay/phxsql_t.ibd'];
    expect(await copied(node('n', ...ofCluster, ...logs, ...kept))).toEqual(
      [...kept, 'mysql.ibd', 'phxsql_app', 'relay'].sort(),
    );
  });

  it('recovers with the newest binlog, and never with a path into the original', async () => {
    expect(await copied(withBinlogs())).toContain('phxsql_scratch_binlog.000002');
    expect(readFileSync(at('copy/phxsql_scratch_binlog.index'), 'utf8')).toBe('./phxsql_scratch_binlog.000002\n');
  });

  it.each(['mysql/phxsql_unsynced', 'run/cut-plan.json'])('discards the binlog of a node with %s', async (file) => {
    write(join('n', file));
    expect(await copied(withBinlogs())).toEqual(['mysql.ibd']);
  });

  it('refuses a link', async () => {
    const data = node('n');
    symlinkSync(home, join(data.datadir, 'shop'));
    await expect(copied(data)).rejects.toThrow('shop is a link');
  });

  it('refuses files that change meanwhile', async () => {
    const onProgress = (): void => appendFileSync(at('n/mysql/mysql.ibd'), 'more');
    await expect(copyFiles(node('n'), at('copy'), { onProgress })).rejects.toThrow('changed while they were copied');
  });

  it('refuses data for which there is no room', async () => {
    const data = node('n');
    const { blocks, bsize } = statfsSync(home);
    truncateSync(at('n/mysql/mysql.ibd'), blocks * bsize);
    // If the check failed, the signal would still keep the disk from being filled.
    const copying = copyFiles(data, at('copy'), { signal: AbortSignal.abort() });
    await expect(copying).rejects.toMatchObject({ code: 'DISK_TOO_SMALL' });
  });
});

describe('what the data needs', () => {
  it('is read from its files and from the record of its node', () => {
    const data = node('n');
    write('n/mysql/mysql.ibd', 'LCTN=1;');
    const settings = {
      innodb_data_file_path: 'ibdata1:20M:autoextend',
      'ngram-token-size': 3,
      'default-time-zone': '+09:00',
      max_connections: 7,
    };
    write('n/run/mysqld-settings.json', JSON.stringify({ good: { settings }, running: settings }));
    expect(settingsOf(data)).toEqual({
      fixed: {
        lower_case_table_names: '1',
        innodb_page_size: '16384',
        innodb_data_file_path: 'ibdata1:20M:autoextend',
      },
      inherited: { ngram_token_size: '3', default_time_zone: '+09:00' },
    });
    expect(settingsOf({ ...data, nodeDir: null })).toEqual({ fixed: { lower_case_table_names: '1' }, inherited: {} });
  });

  it('is a mysqld of its own series', async () => {
    const data = node('n');
    const header = Buffer.alloc(64);
    header.writeUInt32BE(80_402, 8);
    write('n/mysql/mysql.ibd', header);
    await requireMysqlOf(data, '8.4.6');
    await expect(requireMysqlOf(data, '9.7.0')).rejects.toThrow('written by MySQL 8.4');
  });
});

it('tells what the node had noted against its data', () => {
  expect(doubtsAbout(node('a', 'phxsql_unsynced').datadir)).toEqual([]);
  expect(doubtsAbout(node('b', 'phxsql_relay_gap').datadir)).toEqual([
    expect.stringContaining('may lack transactions'),
  ]);
});

describe("choosing among a cluster's nodes", () => {
  const [A, B] = ['a', 'b'].map((digit) => `${digit.repeat(8)}-0000-0000-0000-000000000000`);
  const has = (datadir: string, gtids: string, replicatedEvents = 0): Candidate => ({
    data: { datadir, nodeDir: null },
    executed: GtidSet.parse(gtids),
    replicatedEvents,
  });

  it('counts the holes of batches as executed', () => {
    expect(chooseNewest([has('1', `${A}:1-60`), has('2', `${A}:1-34:68`)]).datadir).toBe('2');
  });

  it('does not take a standby for complete that lists a heartbeat before the previous transaction', () => {
    expect(chooseNewest([has('1', `${A}:1-8:10`), has('2', `${A}:1-10`, 2)]).datadir).toBe('2');
    expect(() => chooseNewest([has('1', `${A}:1-8:10`), has('2', `${A}:1-9`)])).toThrow('No node is known');
  });

  it('counts the holes of an unsynced master as executed', () => {
    const { datadir } = node('node-2', basename(nodePaths('').unsynced));
    expect(chooseNewest([has('1', `${A}:1-9`), has(datadir, `${A}:1-8:10`)]).datadir).toBe(datadir);
  });

  it('prefers the data that knows the states of its events', () => {
    expect(chooseNewest([has('1', `${A}:1-9`, 2), has('2', `${A}:1-9`), has('3', `${A}:1-8`)]).datadir).toBe('2');
  });

  it('refuses nodes that have gone different ways', () => {
    expect(() => chooseNewest([has('1', `${A}:1-9`), has('2', `${A}:1-8,${B}:1`)])).toThrow('No node is known');
  });
});
