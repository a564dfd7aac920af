import { fork, type SpawnSyncReturns, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import {
  chmodSync,
  cpSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  realpathSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { createServer } from 'node:net';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import type { Command } from 'commander';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { planCluster } from '../../../cli/local/cluster-dir.ts';
import { buildProgram } from '../../../cli/program.ts';
import { ENTRY, version } from '../../../node/entry.ts';
import { Arena, until } from '../node/process/fake/events.ts';

const BIN = fileURLToPath(new URL('../../../bin/phxsql.js', import.meta.url));
/** A Node too old for us, if this machine has one. */
const OLD_NODE = ['/usr/bin/node', '/usr/local/bin/node'].find((path) => existsSync(path) && majorOf(path) < 24);

function timeOf(work: () => unknown): number {
  const startedAt = performance.now();
  work();
  return performance.now() - startedAt;
}

function majorOf(node: string): number {
  return Number(/^v(\d+)/.exec(spawnSync(node, ['--version'], { encoding: 'utf8' }).stdout)?.[1]);
}

let arena: Arena;
beforeEach(() => {
  arena = new Arena();
});
afterEach(() => arena[Symbol.asyncDispose]());

const runWith = (node: string, bin: string, ...args: string[]): SpawnSyncReturns<string> =>
  spawnSync(node, [bin, ...args], { encoding: 'utf8', timeout: 30_000 });
const phxsql = (...args: string[]) => runWith(process.execPath, BIN, ...args);

describe('phxsql', () => {
  it('prints its version and its usage', () => {
    expect(phxsql('--version')).toMatchObject({ status: 0, stdout: `${version()}\n` });
    expect(version()).toMatch(/^\d+\.\d+\.\d+/);
    const help = phxsql('--help');
    expect(help.status).toBe(0);
    expect(help.stdout).not.toMatch(/^ +internal/m);
  });

  it('reports a directory that cannot be made as an error, and not as a bug', () => {
    const { status, stderr } = phxsql('cluster', 'start', '--dir', join(BIN, 'cluster'));
    expect(stderr).not.toContain('unexpected');
    expect(status).toBe(1);
  });

  it('takes --timeout with every command', () => {
    const leaves = (command: Command): readonly Command[] =>
      command.commands.length === 0 ? [command] : command.commands.flatMap(leaves);
    const without = leaves(buildProgram()).filter(({ options }) => !options.some(({ long }) => long === '--timeout'));
    expect(without.map((command) => command.name())).toEqual([]);
  });

  it('keeps its compile cache in a directory that no other user can write', () => {
    const from = (home: string) =>
      spawnSync(process.execPath, [BIN, '--version'], { env: { HOME: home }, timeout: 30_000 });
    expect(from(arena.dir).status).toBe(0);
    const compiled = join(arena.dir, '.cache', 'phxsql', 'compiled');
    expect(statSync(compiled).mode & 0o777).toBe(0o700);
    expect(readdirSync(compiled)).not.toEqual([]);
    rmSync(compiled, { recursive: true });
    mkdirSync(compiled);
    chmodSync(compiled, 0o777);
    expect(from(arena.dir).status).toBe(0);
    expect(readdirSync(compiled)).toEqual([]);
    expect(from(BIN).status, 'a home that is none').toBe(0);
  });

  it('starts processes that need no TypeScript compiler once their code is cached', () => {
    const tell = "process.on('exit', () => console.error(process.moduleLoadList.some((name) => /amaro/.test(name))))";
    const parent = `
      const { keepCompiledCode } = await import(${JSON.stringify(join(dirname(ENTRY), 'compile-cache.ts'))});
      const { spawnSync } = await import('node:child_process');
      keepCompiledCode();
      const args = ${JSON.stringify(['--import', `data:text/javascript,${tell}`, ENTRY, '--version'])};
      for (const _ of [1, 2]) spawnSync(process.execPath, args, { stdio: 'inherit' });`;
    const options = { env: { HOME: arena.dir }, encoding: 'utf8', timeout: 60_000 } as const;
    expect(spawnSync(process.execPath, ['--input-type=module', '-e', parent], options).stderr).toBe('true\nfalse\n');
  });

  it('creates files that no other user can read', async () => {
    const node = fork(ENTRY, ['internal', 'monitor'], { stdio: 'ignore' });
    try {
      const umaskOf = () => /^Umask:\t(\d+)/m.exec(readFileSync(`/proc/${node.pid}/status`, 'utf8'))?.[1];
      await until(() => umaskOf() === '0077');
    } finally {
      node.kill('SIGKILL');
    }
  });

  it('config check names hooks that cannot be executed, and a token that cannot be used', () => {
    const at = (name: string): string => join(arena.dir, name);
    const file = at('node.toml');
    const check = (settings: string): SpawnSyncReturns<string> => {
      const nodes = '[[nodes]]\nid = 1\nhost = "127.0.0.1"\n[http]\ntoken_file = "token"\n[hooks]\n';
      writeFileSync(file, `cluster = "c"\nnode = 1\ndata_dir = "data"\nsecret_file = "secret"\n${nodes}${settings}`);
      return phxsql('config', 'check', '--config', file);
    };
    writeFileSync(at('secret'), 's'.repeat(40), { mode: 0o600 });
    writeFileSync(at('token'), 'short', { mode: 0o600 });
    writeFileSync(at('hook'), '#!/bin/sh\n', { mode: 0o644 });
    const { status, stderr } = check('on_promote = "hook"\non_demote = "none"\non_node_down = "."\n');
    expect(status).toBe(1);
    expect(stderr.split('\n').map((line) => /(hooks|http)\.\w+: .*/.exec(line)?.[0])).toEqual([
      expect.stringContaining(`hooks.on_promote: ${at('hook')} cannot be executed: permission denied`),
      expect.stringContaining(`hooks.on_demote: ${at('none')} cannot be executed: it does not exist`),
      `hooks.on_node_down: ${arena.dir} cannot be executed: it is not a file`,
      `http.token_file: The secret on line 1 of ${at('token')} has 5 characters, at least 32 needed.`,
      undefined,
    ]);
    chmodSync(at('hook'), 0o755);
    writeFileSync(at('token'), 't'.repeat(40));
    expect(check('on_promote = "hook"\n')).toMatchObject({ status: 0, stdout: `${file}: is valid\n` });
  });

  it('explains every command, with an example', () => {
    const helpOf = (command: Command): string => {
      let text = '';
      command.configureOutput({ writeOut: (part) => (text += part) });
      command.outputHelp();
      return text;
    };
    const visit = (command: Command): void => {
      if (command.commands.length === 0 || command.name() === 'phxsql')
        expect(helpOf(command)).toMatch(/Examples?:\n {2}/);
      command.commands.forEach(visit);
    };
    visit(buildProgram());
  });

  it.each([
    ['an unknown command', ['frobnicate']],
    ['an unknown flag', ['status', '--frob']],
    ['no number', ['cluster', 'start', '--nodes', 'three']],
    ['a time before now', ['status', '--timeout', '-5']],
    ['no events at all', ['events', '--max', '0']],
    ['a flag that is missing', ['node']],
  ])('exits with 2 for %s', (_, args) => {
    const { status, stderr } = phxsql(...args);
    expect({ status, stderr }).toMatchObject({ status: 2, stderr: expect.stringContaining('error: ') });
  });

  it('exits with 1 for an operating error, in one line with a hint', () => {
    const { status, stderr } = phxsql('status', '--dir', join(arena.dir, 'none'));
    expect(status).toBe(1);
    expect(stderr).toBe(
      `phxsql: Cannot find a cluster: there is none in ${arena.dir}/none\nhint: Create one with \`phxsql cluster start\`, or name its directory with --dir or its configuration with --config.\n`,
    );
  });

  it('destroys a cluster only with --yes, and never a directory that holds no cluster', () => {
    expect(phxsql('cluster', 'destroy', '--yes', '--dir', arena.dir).stderr).toContain('there is none');
    writeFileSync(join(arena.dir, 'x'), '');
    expect(phxsql('cluster', 'destroy', '--yes', '--dir', arena.dir)).toMatchObject({ status: 1 });
    expect(existsSync(join(arena.dir, 'x'))).toBe(true);
  });

  it('status --last-failover names the nodes that did not answer', () => {
    const nodes = planCluster(3, 0).nodes.map((node) => ({ ...node, rpc: node.id }));
    writeFileSync(join(arena.dir, 'cluster.json'), JSON.stringify({ format: 1, name: 'c', portOffset: 0, nodes }));
    writeFileSync(join(arena.dir, 'cluster.secret'), 'a'.repeat(64), { mode: 0o600 });
    expect(phxsql('status', '--last-failover', '--json', '--dir', arena.dir)).toMatchObject({
      status: 1,
      stdout: 'null\n',
      stderr: 'warning: This may be incomplete or out of date, because nodes 1, 2 and 3 did not answer.\n',
    });
  });

  // Tried again, and starting a process does not count: a machine busy with other tests may need seconds for that alone.
  it('status ends within 2 s and exits with 1 when no node answers', { retry: 3 }, async () => {
    const startMs = timeOf(() => phxsql('status', '--dir', join(arena.dir, 'none')));
    // Takes connections and never says a word: worse than a refused one.
    const silent = createServer(() => {}).listen(0, '127.0.0.1');
    await once(silent, 'listening');
    const address = silent.address();
    const port = typeof address === 'object' ? address?.port : 0;
    const nodes = planCluster(3, 0).nodes.map((node) => ({ ...node, rpc: node.id === 1 ? port : node.id }));
    writeFileSync(join(arena.dir, 'cluster.json'), JSON.stringify({ format: 1, name: 'c', portOffset: 0, nodes }));
    writeFileSync(join(arena.dir, 'cluster.secret'), 'a'.repeat(64), { mode: 0o600 });
    try {
      const startedAt = performance.now();
      const child = spawn(process.execPath, [BIN, 'status', '--json', '--dir', arena.dir], {
        stdio: ['ignore', 'pipe', 'inherit'],
      });
      const chunks: Buffer[] = [];
      child.stdout.on('data', (chunk: Buffer) => chunks.push(chunk));
      const [code] = (await once(child, 'close')) as [number];
      expect(performance.now() - startedAt - startMs).toBeLessThan(2000);
      expect(code).toBe(1);
      const status = JSON.parse(Buffer.concat(chunks).toString()) as {
        master: null;
        nodes: { state: string; reason: string }[];
      };
      expect(status.master).toBeNull();
      expect(status.nodes.map(({ state }) => state)).toEqual(['down', 'down', 'down']);
      for (const { reason } of status.nodes) expect(reason).not.toBe('');
    } finally {
      silent.close();
    }
  });
});

describe.runIf(OLD_NODE !== undefined)('under an older Node', () => {
  const old = OLD_NODE ?? '';

  it('runs with the Node that npm ci brought', () => {
    const checkout = install();
    bring(checkout);
    expect(runWith(old, join(checkout, 'bin', 'phxsql.js'), 'a', 'b')).toMatchObject({
      status: 7,
      stdout: 'dist a b\n',
    });
  });

  it('says which version of Node it needs', () => {
    const installed = install();
    const env = { PHXSQL_CACHE: arena.dir }; // this user's own cache may hold a newer Node.js
    const { status, stderr } = spawnSync(old, [join(installed, 'bin', 'phxsql.js')], { encoding: 'utf8', env });
    expect(status).toBe(1);
    expect(stderr).toMatch(/Node\.js 26\.1 or newer is required, but this is /);
  });

  it('passes signals on to the newer Node, and exits as that process did', async () => {
    const installed = install(
      "process.on('SIGTERM', () => process.exit(9)); console.log('up'); setInterval(() => {}, 1e6);",
    );
    bring(installed);
    const child = spawn(old, [join(installed, 'bin', 'phxsql.js')], { stdio: ['ignore', 'pipe', 'inherit'] });
    await once(child.stdout, 'data');
    child.kill('SIGTERM');
    expect(await once(child, 'exit')).toEqual([9, null]);
  });

  function bring(checkout: string): void {
    mkdirSync(join(checkout, 'node_modules', '.bin'), { recursive: true });
    symlinkSync(process.execPath, join(checkout, 'node_modules', '.bin', 'node'));
  }

  /** The package as npm lays it out, with a program that only tells it was run. */
  function install(main = "console.log('dist', ...process.argv.slice(2)); process.exit(7);"): string {
    const installed = join(realpathSync(arena.dir), 'node_modules', 'phxsql');
    mkdirSync(join(installed, 'dist', 'cli'), { recursive: true });
    mkdirSync(join(installed, 'bin'));
    cpSync(dirname(BIN), join(installed, 'bin'), { recursive: true });
    writeFileSync(join(installed, 'package.json'), '{"type":"module"}');
    writeFileSync(join(installed, 'dist', 'cli', 'main.js'), main);
    return installed;
  }
});
