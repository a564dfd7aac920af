import { execFile } from 'node:child_process';
import { cpSync, existsSync, lstatSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { afterAll, expect, test } from 'vitest';
import { WITH_MACHINE_CODE } from '../../../deploy/machine-code.ts';
import type { ClusterStatus } from '../../../observe/status/status.ts';
import { nodeLogs } from '../../support/evidence/node-logs.ts';
import { SmallDisk } from '../../support/faults/small-disk.ts';
import { createConnection } from '../../support/mysql-client.ts';
import { FULL } from '../../support/tier.ts';

const ROOT = fileURLToPath(new URL('../../../', import.meta.url));
const PORT_OFFSET = 6900;
const scratch = mkdtempSync(join(tmpdir(), 'phx-packed-'));

// A file system that discards the blocks of each deleted file can need minutes for these thousands. So each
// test installs on a tmpfs if it may mount one.
afterAll(() => rmSync(scratch, { recursive: true, force: true }), 900_000);

/** A user's environment: nothing of the checkout is in the PATH, and no settings are inherited from `npm test`. */
const env = {
  ...Object.fromEntries(
    Object.entries(process.env).filter(([name]) => !/^npm_(package|lifecycle|config_(local_)?prefix)/.test(name)),
  ),
  PATH: [
    dirname(process.execPath),
    ...(process.env['PATH'] ?? '').split(delimiter).filter((folder) => !folder.startsWith(ROOT)),
  ].join(delimiter),
  PHXSQL_ROOT_PASSWORD: 'packed',
};

async function run(cwd: string, file: string, ...args: string[]): Promise<string> {
  return (await promisify(execFile)(file, args, { cwd, env, timeout: 900_000 })).stdout;
}

async function packTarball(into: string): Promise<string> {
  await run(ROOT, 'npm', 'pack', '--pack-destination', into);
  return join(into, readdirSync(into).find((name) => name.endsWith('.tgz')) as string);
}

/** Commits the working tree to a new repository, so that changes which are not committed yet are tested too. */
async function makeGitUrl(into: string): Promise<string> {
  const repository = join(into, 'repository');
  const files = await run(ROOT, 'git', 'ls-files', '--cached', '--others', '--exclude-standard', '-z');
  for (const file of files.split('\0')) {
    const isFile = lstatSync(join(ROOT, file), { throwIfNoEntry: false })?.isFile();
    if (isFile && !file.startsWith('test/')) cpSync(join(ROOT, file), join(repository, file));
  }
  await run(repository, 'git', 'init', '--quiet');
  await run(repository, 'git', 'add', '--all');
  await run(repository, 'git', '-c', 'user.name=test', '-c', 'user.email=test@example.com', 'commit', '-qm', 'test');
  return `git+file://${repository}`;
}

const versionIn = (folder: string): string =>
  (JSON.parse(readFileSync(join(folder, 'package.json'), 'utf8')) as { version: string }).version;

const INSTALLS = [
  { name: 'the tarball, installed locally', source: packTarball, global: false },
  { name: 'the tarball, installed with -g', source: packTarball, global: true },
  { name: 'a git URL, installed locally', source: makeGitUrl, global: false },
  { name: 'a git URL, installed with -g', source: makeGitUrl, global: true },
];

// CI runs this file in the full tier.
test.runIf(FULL).each(INSTALLS)(
  '$name, has the docs and starts a cluster',
  async ({ source, global }) => {
    const dir = mkdtempSync(join(scratch, 'install-'));
    using _disk = SmallDisk.obstacle === '' ? SmallDisk.mount(dir, 8_192) : null;
    const prefix = join(dir, 'prefix');
    mkdirSync(prefix);
    const install = ['install', '--no-audit', '--prefer-offline', await source(dir)];
    if (global) await run(dir, 'npm', ...install, '--global', '--prefix', prefix);
    else {
      await run(prefix, 'npm', 'init', '-y');
      await run(prefix, 'npm', ...install);
    }

    const installed = join(prefix, global ? 'lib' : '', 'node_modules', 'phxsql');
    expect(lstatSync(installed).isDirectory(), 'a folder, not a link to a temporary clone').toBe(true);
    const shipped = [
      ...['dist/cli/main.js', 'README.md', 'CHANGELOG.md', 'LICENSE', 'deploy/phxsql@.service', 'deploy/node.toml'],
      ...['deploy/kubernetes/phxsql.yaml', 'deploy/prometheus/alerts.yml', 'deploy/grafana/phxsql.json'],
      ...readdirSync(join(ROOT, 'docs')).map((name) => `docs/${name}`),
    ];
    expect(shipped.filter((file) => !existsSync(join(installed, file)))).toEqual([]);
    expect(existsSync(join(installed, 'cli'))).toBe(false);
    // Everything else is bundled in dist/, so the package runs the versions that were tested.
    for (const name of WITH_MACHINE_CODE) {
      const found = versionIn(join(global ? installed : prefix, 'node_modules', name));
      expect(found).toBe(versionIn(join(ROOT, 'node_modules', name)));
    }

    const command = join(prefix, global ? 'bin' : 'node_modules/.bin', 'phxsql');
    const phxsql = (...args: string[]) => run(dir, command, ...args, '--dir', join(dir, 'data'));
    nodeLogs.watch(join(dir, 'data'));
    try {
      await phxsql('cluster', 'start', '--detach', '--port-offset', String(PORT_OFFSET));
      const status = JSON.parse(await phxsql('status', '--json', '--timeout', '10')) as ClusterStatus;
      expect(status.master).toBeGreaterThan(0);
      const { rw, http } = status.nodes.at(-1)!;
      const connection = await createConnection({ ...rw, user: 'root', password: 'packed' });
      const [result] = await connection.query('CREATE DATABASE packed');
      expect(result).toMatchObject({ affectedRows: 1 });
      await connection.end();
      // The status page and the files that it loads are in the package.
      const site = `http://${http.host}:${http.port}`;
      const headers = { authorization: `Bearer ${(await phxsql('account', 'http', 'show')).trim()}` };
      const links = [...(await (await fetch(site, { headers })).text()).matchAll(/(?:src|href)="(\/[^"]+)"/g)];
      expect(links.length).toBeGreaterThan(2);
      for (const [, path] of links) expect((await fetch(site + path, { headers })).status, path).toBe(200);
    } finally {
      nodeLogs.release(join(dir, 'data'));
      if (existsSync(join(dir, 'data', 'cluster.json'))) await phxsql('cluster', 'destroy', '--yes');
    }
  },
  400_000,
);
