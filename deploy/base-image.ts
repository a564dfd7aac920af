import { spawn } from 'node:child_process';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { reasonOf } from '../base/errors.ts';
import { runCommand } from '../base/system/run-command.ts';
import { machineMirror } from '../node/install/machine-sources.ts';

/**
 *   node deploy/base-image.ts [NAME]
 *
 * Builds the base image of deploy/Dockerfile (by default debian:sid-slim) on a machine that cannot pull it. It runs a
 * minimal debootstrap from this machine's apt mirror, and removes what the official slim image leaves out. It needs
 * root, debootstrap and a Docker daemon. An existing image is kept.
 */
const DEBOOTSTRAP_MS_MAX = 15 * 60_000;
const COMMAND_MS_MAX = 120_000;

/** As in the official slim images, these are also left out of packages that are installed later. */
const LEFT_OUT = ['doc', 'groff', 'info', 'linda', 'lintian', 'locale', 'man'].map((name) => `/usr/share/${name}/*`);

async function run(argv: readonly string[], timeoutMs = COMMAND_MS_MAX): Promise<string> {
  const result = await runCommand(argv, { timeoutMs });
  if (result.code === 0) return result.stdout;
  throw new Error(
    `${argv[0]} ended with ${result.code ?? result.signal}: ${result.stderr.trim()}${result.stdout.slice(-500)}`,
  );
}

async function importImage(root: string, name: string): Promise<void> {
  const tar = spawn('tar', ['-C', root, '--numeric-owner', '-c', '.'], { stdio: ['ignore', 'pipe', 'inherit'] });
  const docker = spawn('docker', ['import', '--change', 'CMD ["bash"]', '-', name], {
    stdio: ['pipe', 'ignore', 'inherit'],
  });
  const ended = new Promise<number | null>((resolve, reject) => {
    docker.on('close', resolve);
    docker.on('error', reject);
  });
  await pipeline(tar.stdout, docker.stdin);
  if ((await ended) !== 0) throw new Error('docker import failed');
}

async function main(name: string): Promise<void> {
  if ((await runCommand(['docker', 'image', 'inspect', name], { timeoutMs: COMMAND_MS_MAX })).code === 0) {
    console.log(`${name} exists already`);
    return;
  }
  const mirror = await machineMirror();
  const work = await mkdtemp(join(tmpdir(), 'phxsql-base-'));
  const root = join(work, 'root');
  try {
    console.log('Running debootstrap, which takes a minute or two');
    await run(['debootstrap', '--variant=minbase', 'sid', root, mirror], DEBOOTSTRAP_MS_MAX);
    const excludes = LEFT_OUT.map((path) => `path-exclude ${path}`).join('\n');
    await writeFile(
      join(root, 'etc/dpkg/dpkg.cfg.d/docker'),
      `${excludes}\npath-include /usr/share/doc/*/copyright\nforce-unsafe-io\n`,
    );
    await run([
      'sh',
      '-c',
      'cd "$1" && rm -rf var/cache/apt/* var/lib/apt/lists/* var/log/* usr/share/locale/* usr/share/man/* usr/share/info/*',
      'sh',
      root,
    ]);
    await run(['find', join(root, 'usr/share/doc'), '-type', 'f', '!', '-name', 'copyright', '-delete']);
    await importImage(root, name);
    console.log(`made ${name}`);
  } finally {
    await rm(work, { recursive: true, force: true });
  }
}

main(process.argv[2] ?? 'debian:sid-slim').catch((error: unknown) => {
  process.stderr.write(`base image: ${reasonOf(error)}\n`);
  process.exit(1);
});
