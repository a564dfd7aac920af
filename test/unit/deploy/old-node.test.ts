import { spawnSync } from 'node:child_process';
import { cpSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { transformSync } from 'esbuild';
import { afterAll, expect, test } from 'vitest';
import { snapshotFlags } from '../../../node/entry.ts';

const ROOT = fileURLToPath(new URL('../../../', import.meta.url));
const { scripts } = JSON.parse(readFileSync(join(ROOT, 'package.json'), 'utf8')) as { scripts: Record<string, string> };
const MESSAGE =
  'phxsql: Node.js 26.1 or newer is required, but this is Node.js 24.16.0. ' +
  'Install it from nodejs.org, or put it first in your PATH.\n';

// A checkout without node_modules, on a machine whose only programs are sh and a Node.js that reports version 24.
const dir = mkdtempSync(join(tmpdir(), 'phxsql-old-node-'));
for (const part of ['bin', 'deploy/prepare.sh', 'deploy/newer-node.sh', 'package.json', 'cli/main.ts']) {
  cpSync(join(ROOT, part), join(dir, part), { recursive: true });
}
mkdirSync(join(dir, 'path'));
symlinkSync('/bin/sh', join(dir, 'path', 'sh'));
symlinkSync(process.execPath, join(dir, 'path', 'node'));
writeFileSync(join(dir, 'old.cjs'), "Object.defineProperty(process.versions, 'node', { value: '24.16.0' });");
afterAll(() => rmSync(dir, { recursive: true, force: true }));

function run(command: string, more: NodeJS.ProcessEnv = {}): object {
  const env = { PATH: join(dir, 'path'), HOME: dir, NODE_OPTIONS: `--require ${join(dir, 'old.cjs')}`, ...more };
  const { status, stdout, stderr } = spawnSync('/bin/sh', ['-c', command], { cwd: dir, env, encoding: 'utf8' });
  return { status, stdout, stderr };
}

test('on an old Node.js, the command and every npm script that needs a new one print one line', () => {
  const commands = Object.values(scripts).filter((script) => /\bnode |vitest|\.sh\b/.test(script));
  // Most scripts begin with the same check, and nothing after a failed check runs.
  const beginnings = new Set(['./bin/phxsql.js status', ...commands.map((script) => script.split(' && ')[0]!)]);
  expect(beginnings.size).toBeGreaterThan(3);
  for (const command of beginnings) expect(run(command), command).toEqual({ status: 1, stdout: '', stderr: MESSAGE });
});

test('an installed package runs under the Node.js that its installation downloaded', () => {
  const installed = join(dir, 'lib', 'node_modules', 'phxsql');
  for (const part of ['bin', 'package.json']) cpSync(join(ROOT, part), join(installed, part), { recursive: true });
  cpSync(join(dir, 'old.cjs'), join(installed, 'dist', 'cli', 'main.js'));
  mkdirSync(join(dir, 'cache', 'node-26', 'bin'), { recursive: true });
  writeFileSync(join(dir, 'cache', 'node-26', 'bin', 'node'), '#!/bin/sh\necho "$@"; exit 3', { mode: 0o755 });
  expect(run(`${installed}/bin/phxsql.js status`, { PHXSQL_CACHE: join(dir, 'cache') })).toEqual({
    status: 3,
    stdout: `${installed}/dist/cli/main.js status\n`,
    stderr: '',
  });
});

test('the installation puts a start-up snapshot beside the Node.js that it downloaded, unless making one fails', () => {
  /** Installs with a downloaded Node.js that first runs `before`, and returns the flags that it is then started with. */
  const install = (name: string, before: string): readonly string[] => {
    const checkout = join(dir, name);
    const node = join(checkout, 'cache', 'node-26', 'bin', 'node');
    for (const part of ['bin', 'deploy', 'package.json'])
      cpSync(join(dir, part), join(checkout, part), { recursive: true });
    mkdirSync(dirname(node), { recursive: true });
    writeFileSync(node, `#!/bin/sh\n${before}\nNODE_OPTIONS= exec '${process.execPath}' "$@"`, { mode: 0o755 });
    const env = { PHXSQL_CACHE: join(checkout, 'cache'), PATH: `${join(dir, 'path')}:/usr/bin:/bin` };
    expect(run(`cd ${name} && sh deploy/newer-node.sh`, env)).toEqual({ status: 0, stdout: '', stderr: '' });
    expect(readdirSync(dirname(node))).toHaveLength(1 + snapshotFlags(node).length);
    return snapshotFlags(node);
  };
  expect(install('fails', `case "$2" in --build-snapshot) echo half >"\${1#*=}"; exit 1 ;; esac`)).toEqual([]);
  const flags = install('works', '');
  expect(flags).toHaveLength(1);
  expect(spawnSync(process.execPath, [...flags, '-p', '6 * 7'], { encoding: 'utf8' }).stdout).toBe('42\n');
});

test('a checkout without its dependencies says how to install them', () => {
  const stderr = `phxsql: The dependencies are not installed. Run \`npm ci\` in ${dir}.\n`;
  expect(run('./bin/phxsql.js status', { NODE_OPTIONS: '' })).toEqual({ status: 1, stdout: '', stderr });
});

test.each(readdirSync(join(ROOT, 'bin')))('Node.js 12 can parse bin/%s', (file) => {
  const source = readFileSync(join(ROOT, 'bin', file), 'utf8');
  const compiledFor = (target: string): string => transformSync(source, { target }).code;
  expect(compiledFor('node12.22')).toBe(compiledFor('esnext'));
});
