import { readFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { cliManual } from '../../../cli/manual/cli-md.ts';
import { configManual, exampleConfig } from '../../../cli/manual/config-md.ts';
import { tables } from '../../../cli/manual/settings.ts';
import { buildProgram } from '../../../cli/program.ts';
import { parseNodeConfig } from '../../../config/config.ts';
import { environmentName, withEnvironment } from '../../../config/config-env.ts';
import { shownSettings, strayVariables } from '../../../config/config-shown.ts';

const read = (path: string): string => readFileSync(new URL(`../../../${path}`, import.meta.url), 'utf8');
const files = { secret: () => 's'.repeat(40), readFile: () => '' };

describe('the generated files are current (npm run manual)', () => {
  it('docs/CONFIG.md', () => expect(read('docs/CONFIG.md')).toBe(configManual()));
  it('docs/CLI.md', () => expect(read('docs/CLI.md')).toBe(cliManual()));
  it('deploy/node.toml', () => expect(read('deploy/node.toml')).toBe(exampleConfig()));

  it('every table and setting says what it is for', () => {
    const all = tables();
    expect(all.map(({ name }) => name)).toEqual(
      expect.arrayContaining(['', 'nodes', 'lease', 'proxy', 'http', 'mysqld']),
    );
    expect(all.filter(({ name, text }) => name !== '' && text === '').map(({ name }) => name)).toEqual([]);
    const settings = all.flatMap((table) => table.settings).flatMap((setting) => [setting, ...setting.keys]);
    const silent = settings.filter(({ text }) => text.length < 15);
    expect(silent.map(({ table, key }) => `${table}.${key}`)).toEqual([]);
  });

  it('every command has an example', () => {
    const lacking = cliManual()
      .split('\n## phxsql ')
      .slice(1)
      .filter((text) => !/Examples?:\n {2}/.test(text))
      .map((text) => text.split('\n')[0]);
    expect(lacking).toEqual([]);
  });
});

/** Commands as documents show them: in blocks, and between backquotes. */
function shownCommands(text: string): readonly string[] {
  const lines = text.split('\n').flatMap((line) => /^ {4,}(?:npx )?(phxsql .*)$/.exec(line)?.[1] ?? []);
  const inline = [...text.matchAll(/`(?:npx )?(phxsql [^`]+)`/g)].map(([, command]) => command ?? '');
  return [...lines.flatMap((line) => line.replace(/\s#.*$/, '').split(/&&|;/)), ...inline].map((each) =>
    each
      .replace(/\s+#.*$/, '')
      .replace(/^.*?(?=phxsql )/, '')
      .trim(),
  );
}

/** Why there is no such command, null if there is. */
function commandFault(shown: string): string | null {
  const [, ...words] = shown.split(/\s+/);
  let command = buildProgram();
  let arguments_ = 0;
  for (let i = 0; i < words.length; i += 1) {
    const word = words[i] as string;
    if (word === '…' || word.startsWith('[')) continue;
    if (word.startsWith('--')) {
      const all = [...command.options, ...(command.parent?.options ?? [])];
      const option = all.find(({ long }) => long === word.replace(/=.*/, ''));
      if (option === undefined && word !== '--help') return `${shown}: no option ${word}`;
      if (option?.required) i += 1;
      continue;
    }
    const next = command.commands.find((each) => each.name() === word);
    if (next !== undefined && arguments_ === 0) command = next;
    else arguments_ += 1;
  }
  const most = command.registeredArguments.some(({ variadic }) => variadic) ? 9 : command.registeredArguments.length;
  if (arguments_ > most) return `${shown}: no such command, or too many arguments`;
  return null;
}

describe('commands that documents show', () => {
  const named = ['README.md', 'docs/OPERATIONS.md', 'docs/COMPARISON.md', 'docs/INSTALL.md', 'docs/RECOVERY.md'];
  it.each(named)('of %s exist, and so do their options', (file) => {
    const shown = shownCommands(read(file));
    expect(shown.length).toBeGreaterThan(2);
    expect(shown.map(commandFault).filter((fault) => fault !== null)).toEqual([]);
  });

  it('are reported if they do not exist', () => {
    expect(commandFault('phxsql member destroy 3')).not.toBeNull();
    expect(commandFault('phxsql status --frobnicate')).not.toBeNull();
    expect(commandFault('phxsql node stop 3')).toBeNull();
  });
});

describe('the example', () => {
  it('is a valid configuration', () => {
    expect(parseNodeConfig(exampleConfig(), '/etc/phxsql/node.toml', files).cluster).toBe('prod');
  });

  it('stays valid with the examples of [[split.access]] and [[split.limits]] from CONFIG.md', () => {
    const entries = [...configManual().matchAll(/```toml\n([^`]+)```/g)].map(([, entry]) => entry);
    expect(entries).toHaveLength(2);
    const text = [exampleConfig(), ...entries].join('\n');
    expect(JSON.stringify(parseNodeConfig(text, '/etc/phxsql/node.toml', files))).toMatch(
      /10\.20\.9\.0.*"shop"|"shop".*10\.20\.9\.0/,
    );
  });

  it('stays valid and keeps its lease when any commented setting is turned on', () => {
    const without = parseNodeConfig(exampleConfig(), '/etc/phxsql/node.toml', files);
    const lines = exampleConfig().split('\n');
    let tried = 0;
    let table = '';
    for (const [i, line] of lines.entries()) {
      table = /^#?\[+([a-z]+)\]+$/.exec(line)?.[1] ?? table;
      // These two tables mean something by being there.
      if (!/^#[a-z_]+ = /.test(line) || ['join', 'tls'].includes(table)) continue;
      // A certificate and its key go together, and a second number for the statement-aware port needs the first.
      const pair = (other: string): boolean =>
        (/^#tls_(cert|key)/.test(line) && /^#tls_(cert|key)/.test(other)) ||
        (line.startsWith('#extra_split_port') && other.startsWith('#split ='));
      const text = lines.map((other, at) => (at === i || pair(other) ? other.slice(1) : other)).join('\n');
      const config = parseNodeConfig(text, '/etc/phxsql/node.toml', files);
      if (!['listen', 'workers'].some((key) => line.startsWith(`#${key}`))) expect(config.lease).toEqual(without.lease);
      tried += 1;
    }
    expect(tried).toBeGreaterThan(40);
  });
});

describe('the environment', () => {
  const config = 'cluster = "c"\nnode = 1\ndata_dir = "d"\nsecret_file = "s"\n[[nodes]]\nid = 1\nhost = "127.0.0.1"\n';
  const parse = (env: NodeJS.ProcessEnv) => parseNodeConfig(config, '/n.toml', { ...files, env });

  it('overrides the file', () => {
    const { proxy, http, dataDir } = parse({
      PHXSQL_PROXY_WORKERS: '3',
      PHXSQL_HTTP_ENABLED: 'false',
      PHXSQL_DATA_DIR: '/var/lib/x',
      PHXSQL_PROXY_MAX_CONNECTIONS: '',
    });
    expect([proxy.workers, http.enabled, dataDir]).toEqual([3, false, '/var/lib/x']);
    expect(parse({ PHXSQL_CLUSTER: 'true' }) === null).toBe(false);
  });

  it('is named in the error if its value is invalid', () => {
    expect(() => parse({ PHXSQL_LEASE_LEASE_MS: 'long' })).toThrow(
      /lease\.lease_ms \(of PHXSQL_LEASE_LEASE_MS in the environment\): must be a whole number of milliseconds/,
    );
  });

  it('has no variable for a setting if that name already means something else', () => {
    expect(environmentName('log', 'level')).toBeNull();
    expect(environmentName('nodes', 'rw')).toBeNull();
    expect(withEnvironment({}, { PHXSQL_LISTEN: '0.0.0.0', PHXSQL_MYSQLD: '/x' }).from.size).toBe(0);
    expect(
      strayVariables({ PHXSQL_PROXY_WORKER: '1', PHXSQL_PROXY_WORKERS: '1', PHXSQL_LOG_LEVEL: 'x', PATH: '' }),
    ).toEqual(['PHXSQL_PROXY_WORKER']);
  });

  it('config show says where each value came from', () => {
    const raw = {
      cluster: 'c',
      node: 1,
      data_dir: 'd',
      secret_file: 's',
      nodes: [{ id: 1, host: 'h', rw: 5 }],
      log: { keep_hours: 5 },
      lease: { lease_ms: 4000 },
    };
    const shown = new Map(shownSettings(raw, { PHXSQL_LOG_KEEP_GIB: '9' }).map((each) => [each.name, each]));
    expect(shown.get('log.keep_hours')).toMatchObject({ value: 5, from: 'file' });
    expect(shown.get('log.keep_gib')).toMatchObject({ value: 9, from: 'PHXSQL_LOG_KEEP_GIB' });
    expect(shown.get('log.cap_gib')).toMatchObject({ value: 16, from: 'default' });
    expect(shown.get('nodes[1].rw')).toMatchObject({ value: 5, from: 'file' });
    expect(shown.get('nodes[1].ro')).toMatchObject({ from: 'default' });
    // Defaults that follow from other settings, or from the machine, are in effect like any other.
    expect(shown.get('lease.lease_ms')).toMatchObject({ value: 4000, from: 'file' });
    expect(shown.get('lease.takeover_ms')).toMatchObject({ value: 4500, from: 'default' });
    expect(shown.get('listen')).toMatchObject({ value: '0.0.0.0', from: 'default' });
    expect(shown.get('root_password_file')).toMatchObject({ value: 'd/root.password', from: 'default' });
    for (const name of ['proxy.workers', 'proxy.max_connections_per_address']) expect(shown.get(name)).toBeDefined();
  });
});
