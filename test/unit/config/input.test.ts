import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as fc from 'fast-check';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { PhxError } from '../../../base/errors.ts';
import { parsePassword } from '../../../base/text/secret-text.ts';
import { cacheSettings } from '../../../config/cluster-wide.ts';
import { type NodeConfig, readNodeConfig } from '../../../config/config.ts';
import { faultsOfFiles } from '../../../config/config-files.ts';
import { ignoredInput } from '../../../config/ignored-input.ts';
import { parseSettingsFile, readSettingsFile } from '../../../config/input/settings-file.ts';
import { markSecretsAsClean } from '../../../config/old-secrets.ts';
import { readPasswords } from '../../../config/secret-file.ts';

const SECRET = 'a'.repeat(64);
const COMMENT = '# The secret of the production cluster. Do not share.';
const BASE = 'cluster = "c"\nnode = 1\ndata_dir = "d"\nsecret_file = "s"\n[[nodes]]\nid = 1\nhost = "127.0.0.1"\n';

let dir = '';
const write = (name: string, content: string | Buffer): string => {
  writeFileSync(join(dir, name), content, { mode: 0o600 });
  return join(dir, name);
};
const read = (text: string, env = {}): NodeConfig => readNodeConfig(write('node.toml', `${BASE}${text}`), env);
beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), 'phxsql-input-'));
  write('s', SECRET);
});
afterEach(() => rmSync(dir, { recursive: true }));

describe('[mysqld] written as in my.cnf', () => {
  it.each([
    ['slow_query_log = ON', { slow_query_log: 'ON' }],
    ['skip-external-locking\nlocal_infile = 0', { 'skip-external-locking': true, local_infile: 0 }],
    ['log_queries_not_using_indexes', { log_queries_not_using_indexes: true }],
    ['innodb_buffer_pool_size = 1G  # half', { innodb_buffer_pool_size: '1G' }],
    ['innodb_buffer_pool_size = 1.5 GB', { innodb_buffer_pool_size: 1.5 * 2 ** 30 }],
    ['validate_password.length = 12', { 'loose_validate_password.length': 12 }],
    ['MAX_CONNECTIONS=500', { max_connections: 500 }],
    ['; old\nmax-connections = 1\nmax_connections = 2\nmax_connections = 3', { max_connections: 3 }],
    ['sql_mode =\ninit_connect = ""', { sql_mode: '', init_connect: '' }],
    ['sql_mode = A,B', { sql_mode: 'A,B' }],
    ['optimizer_switch = mrr=off', { optimizer_switch: 'mrr=off' }],
    ['max_join_size = 18446744073709551615', { max_join_size: '18446744073709551615' }],
    ['plugin-load-add = a.so\nplugin-load-add = b.so', { 'plugin-load-add': ['a.so', 'b.so'] }],
    ['binlog_format = "ROW"\ngtid-mode = on\nskip-name-resolve\nlog-bin\nsync_binlog = 1', {}],
  ])('%j', (lines, expected) => {
    expect(read(`[mysqld]\n${lines}\n`).mysqld).toEqual(expected);
    expect(read(`[mysqld]\n${lines}\n[log]\nkeep_gib = 2`.replaceAll('\n', '\r\n')).mysqld).toEqual(expected);
  });

  it.each(['include = "my.cnf"', '!include my.cnf'])('reads an existing my.cnf with %s', (line) => {
    mkdirSync(join(dir, 'conf.d'));
    write('conf.d/b.cnf', '[mysqld]\nlong_query_time = 2\n');
    write('conf.d/a.cnf', '[server]\nlong_query_time = 1\nwait_timeout = 9\n');
    write('conf.d/c.bak', 'not an option file');
    const server =
      'datadir = /var/lib/mysql\nbinlog_format = ROW\nmax_connections = 5\ninit_connect = "SET @a = \'#\'" # x';
    write('my.cnf', `\uFEFF[client]\npassword = x\n[MYSQLD]\n${server}\n!includedir conf.d/\n[mysqldump]\nquick\n`);
    expect(read(`[mysqld]\nmax_connections = 7\n${line}\n`).mysqld).toEqual({
      max_connections: 7,
      init_connect: "SET @a = '#'",
      long_query_time: 2,
      wait_timeout: 9,
    });
    expect(readSettingsFile(join(dir, 'node.toml')).warnings).toEqual([
      expect.stringMatching(/c\.bak is ignored/),
      expect.stringMatching(/my\.cnf:4: datadir is ignored/),
      expect.stringMatching(/my\.cnf:6: max_connections is given again in .*node\.toml,/),
      expect.stringMatching(/a\.cnf:2: long_query_time is given again in .*b\.cnf:2,/),
    ]);
  });

  it('refuses a my.cnf that includes itself', () => {
    write('my.cnf', '!include my.cnf\n');
    expect(() => read('[mysqld]\n!include my.cnf\n')).toThrow(/more than 10 levels/);
  });
});

it.each([
  ['[lease]\nlease_ms = "3s"', '[lease]\nlease_ms = 3000'],
  ['[lease]\nlease_ms = 1.1 s # short', '[lease]\nlease_ms = 1100'],
  ['[proxy]\nrw_wait_ms = "1m30s"\nworkers = "2"', '[proxy]\nrw_wait_ms = 90000\nworkers = 2'],
  [
    '[log]\nkeep_hours = 3d\nkeep_gib = "512MiB"\ncap_gib = 1T',
    '[log]\nkeep_hours = 72\nkeep_gib = 0.5\ncap_gib = 1024',
  ],
  [
    '[recovery]\nclone_max_mib_per_s = "1G/s"\nreprovision = OFF',
    '[recovery]\nclone_max_mib_per_s = 1024\nreprovision = "off"',
  ],
  ['[chaos]\nallow = yes', '[chaos]\nallow = true'],
  ['[proxy]\nproxy_protocol_from = 10.0.0.0/8, ::1', '[proxy]\nproxy_protocol_from = ["10.0.0.0/8", "::1"]'],
])('%j means %j', (written, clean) => {
  expect(read(written)).toEqual(read(clean));
});

it('takes units from the environment', () => {
  expect(read('', { PHXSQL_LEASE_LEASE_MS: '4s' }).lease.leaseMs).toBe(4000);
});

it('reads a file with a byte order mark, in UTF-8 or UTF-16', () => {
  const clean = read('');
  for (const encoding of ['utf8', 'utf16le'] as const) {
    write('s', Buffer.from(`\uFEFF${SECRET}\r\n`, encoding));
    expect(readNodeConfig(write('node.toml', Buffer.from(`\uFEFF${BASE}`, encoding)), {})).toEqual(clean);
  }
});

it.each([
  ['[lease]\nlease_ms = "soon"', /such as "3s" \[line 9: lease_ms = "soon"\]/],
  ['[lease]\nlease_ms = 3,000', /such as "3s" \[line 9: lease_ms = 3,000\]/],
  ['[lease]\nlease_ms = 2h', /must be at most 3600000 \[line 9: lease_ms = 2h\]/],
  ['[lease]\nlease_ms: 3000', /:9:.*\n +lease_ms: 3000\n +Write it as: lease_ms = 3000$/],
  ['[lease]\nlease_ms = 1\nlease_ms = 2', /:10:.*given twice/s],
  ['[lease', /Write it as: \[lease\]/],
  ['[log]\nlease_ms = 3000', /it belongs in \[lease\]/],
  ['[mysqld]\nsql_mode = “ANSI”', /Write it as: sql_mode = "ANSI"/],
  ['[mysqld]\nsql_mode = "ANSI\nwait_timeout = 1', /:9:.*Write it as: sql_mode = "ANSI"/s],
  ['[mysqld]\nwait_timeout = 1;', /Write it as: wait_timeout = 1$/],
  ['[mysqld]\nwait_timeout 1', /Write it as: wait_timeout = 1$/],
  ['[mysqld]\nbinlog_format = MIXED', /mysqld\.binlog_format: may not be set .*\[line 9: binlog_format = MIXED\]/],
  ['[split]\nread_functions = [a, b]', /Write it as: read_functions = \["a", "b"\]/],
])('%j is refused with the line and its correct form', (text, message) => {
  expect(() => read(text)).toThrow(message);
});

it('any text gives settings or a configuration error', async () => {
  const pieces = [
    '[mysqld]',
    '[lease]',
    '[[nodes]]',
    '\n',
    '\n',
    '\r',
    ' = ',
    'a',
    'a.b',
    'lease_ms',
    '__proto__',
    'include',
  ];
  const piece = fc.oneof(fc.constantFrom(...pieces, ...'"\'#;[]{}\\,!', '"""', '3s', '!include x'), fc.string());
  await fc.assert(
    fc.property(fc.array(piece, { maxLength: 30, size: 'max' }), (parts) => {
      const text = parts.join('');
      try {
        expect(parseSettingsFile(text, '/node.toml', () => text).settings).toBeTypeOf('object');
      } catch (error) {
        expect(error).toBeInstanceOf(PhxError);
      }
    }),
    { seed: 27, numRuns: 1000 },
  );
});

describe('what a node does not use is named', () => {
  const containing = (texts: readonly string[]): unknown[] => texts.map((text) => expect.stringContaining(text));

  it.each<[string, ...string[]]>([
    ['[client]\nport = 1\n[mysqldump]\nquick\n[mariadb]\n[mysqld] # ours\nbinlog_format = ROW'],
    ['plugin_load_add = a.so\nplugin_load_add = b.so\nslow_query_log\nslow-query-log = ON'],
    ['init-file = /a.sql\nport = 3307\nsync_binlog = 1', 'init-file is', 'port is', 'sync_binlog is'],
    ['[msyqld]\na = 1\nb = 2\n[backup]\ntarget = /b', ':1: [msyqld] is ignored', ':4: [backup] is ignored'],
    ['[mysqld] wait_timeout = 5', 'the text after [mysqld]'],
    ['wait_timeout = 5\nloose-wait-timeout = 6', ':1: wait_timeout is given again'],
  ])('in the option file %j', (text, ...warnings) => {
    write('my.cnf', text);
    expect(ignoredInput(read('[mysqld]\ninclude = "my.cnf"'), {})).toEqual(containing(warnings));
  });

  it.each(['DATADIR', 'BACKUPS_TARGET', 'MYSQLD_MAX_CONNECTIONS', 'proxy_workers', 'LISTEN', 'ROOT_PASSWORD'])(
    'in PHXSQL_%s',
    (name) => {
      mkdirSync(join(dir, 'd'));
      write('d/root.password', 'old');
      expect(ignoredInput(read(''), { [`PHXSQL_${name}`]: 'new' })).toEqual(containing([`PHXSQL_${name}`]));
    },
  );

  it('but not the variables that have another purpose', () => {
    const names = [
      'CONFIG',
      'CACHE',
      'MYSQLD',
      'UNIT',
      'COMPOSE',
      'MAIN_PID',
      'PROCESS_OF',
      'LOG_LEVEL',
      'NODE1_RW',
      'HOOK',
    ];
    expect(ignoredInput(read(''), Object.fromEntries(names.map((name) => [`PHXSQL_${name}`, '1'])))).toEqual([]);
  });

  it('if it lacks a backup target, or if another layer overrides it', () => {
    const config = read('[backup]\nretention_days = 30\n[log]\nkeep_hours = 1');
    expect(ignoredInput(config, {})).toEqual(containing(['backup.retention_days has no effect']));
    mkdirSync(join(dir, 'd', 'run'), { recursive: true });
    cacheSettings(config.dataDir, {
      version: 1,
      values: [
        { name: 'backup.target', value: '/b' },
        { name: 'log.keep_hours', value: '2' },
      ],
    });
    expect(ignoredInput(config, { PHXSQL_LOG_KEEP_HOURS: '3', PHXSQL_BACKUP_TARGET: '/b' })).toEqual(
      containing(['log.keep_hours is overridden by a cluster-wide', 'not in effect: PHXSQL_LOG_KEEP_HOURS']),
    );
  });
});

describe('secret and password files', () => {
  const fromEarlierRelease = (): void => {
    for (const name of ['store', 'run']) mkdirSync(join(dir, 'd', name), { recursive: true });
  };

  it.each([`${COMMENT}\n${SECRET}\n`, `#prod\n\n ${SECRET} \n${COMMENT}`, `${'#'.repeat(40)}\r\n${SECRET}`])(
    'a comment is not a secret: %j',
    (text) => {
      write('s', text);
      expect(read('')).toMatchObject({ warnings: [] });
      expect(read('').security).toEqual({ clusterSecret: SECRET, tls: null });
    },
  );

  it('a secret may begin with #', () => {
    write('s', `#${SECRET}\n`);
    expect(read('').security.clusterSecret).toBe(`#${SECRET}`);
  });

  it('a node from an earlier release still accepts the comment, and warns without quoting it', () => {
    fromEarlierRelease();
    write('s', `${COMMENT}\n${SECRET}\n`);
    const { security, warnings } = read('');
    expect(security).toMatchObject({ clusterSecret: SECRET, otherSecrets: [COMMENT] });
    expect(warnings).toEqual([expect.stringMatching(/^Line 1 of .* is a comment/)]);
    expect(warnings.join()).not.toContain('production');
    markSecretsAsClean(join(dir, 'd'));
    expect(read('').security.otherSecrets).toBeUndefined();
  });

  it.each([
    ['\uFEFFpass word \r\n', 'pass word'],
    ['# root\n\npassword\n# changed in May\n', 'password'],
    ['#1 password\n', '#1 password'],
  ])('the password in %j is %j', (text, password) => {
    expect(parsePassword(text, 'f')).toBe(password);
  });

  it('a password that was read verbatim is tried second, with a warning', () => {
    fromEarlierRelease();
    expect(readPasswords(write('d/root.password', '\uFEFFpassword \n'))).toEqual(['password', '\uFEFFpassword ']);
    expect(read('').warnings).toEqual([expect.stringContaining('phxsql account admin set')]);
  });

  it.each([
    [null, /root_password_file: Cannot read .*: it does not exist/],
    [' \n', /contains no password/],
    ['user\npassword\n', /lines 1 and 2/],
  ])('config check refuses the root password file %j', (text, message) => {
    if (text !== null) write('p', text);
    const config = readNodeConfig(write('node.toml', `root_password_file = "p"\n${BASE}`));
    expect(faultsOfFiles(config)).toEqual([expect.stringMatching(message)]);
  });
});
