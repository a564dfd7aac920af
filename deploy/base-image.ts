import { spawn } from 'node:child_process';
import { existsSync } from 'node:fs';
import { cp, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { reasonOf } from '../base/errors.ts';
import { runCommand } from '../base/system/run-command.ts';
import { machineMirror } from '../config/install/machine-sources.ts';

/**
 *   node deploy/base-image.ts [NAME]
 *
 * Builds the two images that deploy/Dockerfile starts from, on a machine that cannot pull them. For the base (by default
 * debian:sid-slim) it runs a minimal debootstrap from this machine's apt mirror, and removes what the official slim
 * image leaves out. The other holds this machine's micromamba. It needs root, debootstrap and a Docker daemon. An
 * existing image is kept.
 */
const DEBOOTSTRAP_MS_MAX = 15 * 60_000;
const COMMAND_MS_MAX = 120_000;
const MICROMAMBA_IMAGE = 'mambaorg/micromamba:2';
/** A network without a registry often has its own certificate authority for its mirrors, which the build must trust. */
const LOCAL_AUTHORITIES = '/usr/local/share/ca-certificates';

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

async function fillWithDebian(root: string): Promise<void> {
  const mirror = await machineMirror();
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
  if (existsSync(LOCAL_AUTHORITIES))
    await cp(LOCAL_AUTHORITIES, join(root, LOCAL_AUTHORITIES), { recursive: true, dereference: true });
}

async function provide(name: string, fill: (root: string) => Promise<void>): Promise<void> {
  if ((await runCommand(['docker', 'image', 'inspect', name], { timeoutMs: COMMAND_MS_MAX })).code === 0) {
    console.log(`${name} exists already`);
    return;
  }
  const work = await mkdtemp(join(tmpdir(), 'phxsql-base-'));
  const root = join(work, 'root');
  try {
    await fill(root);
    await importImage(root, name);
    console.log(`made ${name}`);
  } finally {
    await rm(work, { recursive: true, force: true });
  }
}

async function main(name: string): Promise<void> {
  await provide(name, fillWithDebian);
  const micromamba = (await run(['sh', '-c', 'command -v micromamba || true'])).trim();
  if (micromamba === '') console.log(`This machine has no micromamba, so the build must pull ${MICROMAMBA_IMAGE}.`);
  else await provide(MICROMAMBA_IMAGE, (root) => cp(micromamba, join(root, 'bin/micromamba'), { dereference: true }));
}

main(process.argv[2] ?? 'debian:sid-slim').catch((error: unknown) => {
  process.stderr.write(`base image: ${reasonOf(error)}\n`);
  process.exit(1);
});
