import { spawnSync } from 'node:child_process';
import { cpSync, existsSync, globSync, mkdirSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { reasonOf } from '../base/errors.ts';
import { machineMirror } from '../node/install/machine-sources.ts';
import { WITH_MACHINE_CODE } from './machine-code.ts';

/**
 *   npm run image [-- NAME]
 *
 * Builds the Docker image, by default phxsql:latest. It builds dist/, copies it and the packages that are not bundled
 * into build/image/app, and runs deploy/Dockerfile there. PHXSQL_BASE names another base image. PHXSQL_APT_MIRROR names
 * another Debian mirror, or is `machine` for the one that this machine's apt uses.
 */
const root = fileURLToPath(new URL('..', import.meta.url));
const context = join(root, 'build', 'image');
const app = join(context, 'app');

/** The files of the unbundled packages that are not needed to run them on Linux. */
const FILES_NOT_PACKED = /\.(map|md|markdown|c|cc|h|gyp|ts)$|\/prebuilds\/(?!linux-)|\/deps\//;

function run(file: string, args: readonly string[], env: NodeJS.ProcessEnv = process.env): void {
  const { status, error } = spawnSync(file, args, { stdio: ['ignore', 'inherit', 'inherit'], cwd: root, env });
  if (status !== 0)
    throw new Error(`${file} ${args.slice(0, 2).join(' ')} failed: ${error?.message ?? `status ${status}`}`);
}

/** Returns the folders of these packages and of all their installed dependencies, relative to the root. */
function withDependencies(names: readonly string[], seen = new Set<string>()): ReadonlySet<string> {
  for (const name of names) {
    const folder = join('node_modules', name);
    const manifest = join(root, folder, 'package.json');
    if (seen.has(folder) || !existsSync(manifest)) continue;
    seen.add(folder);
    const { dependencies = {}, optionalDependencies = {} } = JSON.parse(readFileSync(manifest, 'utf8')) as Manifest;
    withDependencies([...Object.keys(dependencies), ...Object.keys(optionalDependencies)], seen);
  }
  return seen;
}

type Manifest = Readonly<Partial<Record<'dependencies' | 'optionalDependencies', Record<string, string>>>>;

async function main(name: string): Promise<void> {
  run(process.execPath, [join(root, 'deploy', 'build-dist.ts')]);
  rmSync(context, { recursive: true, force: true });
  mkdirSync(app, { recursive: true });
  for (const part of ['bin', 'dist', 'package.json', 'LICENSE']) {
    if (existsSync(join(root, part))) cpSync(join(root, part), join(app, part), { recursive: true });
  }
  for (const folder of withDependencies([...WITH_MACHINE_CODE, 'uplot'])) {
    cpSync(join(root, folder), join(app, folder), {
      recursive: true,
      filter: (source) => !FILES_NOT_PACKED.test(source),
    });
  }
  const base = process.env['PHXSQL_BASE'];
  const asked = process.env['PHXSQL_APT_MIRROR'];
  const mirror = asked === 'machine' ? await machineMirror() : asked;
  run(
    'docker',
    [
      ...['build', '--tag', name, '--file', join(root, 'deploy', 'Dockerfile')],
      ...(base === undefined ? [] : ['--build-arg', `BASE=${base}`]),
      ...(mirror === undefined ? [] : ['--build-arg', `APT_MIRROR=${mirror}`]),
      context,
    ],
    // The classic builder needs only the daemon, and the Dockerfile uses no feature of BuildKit.
    { DOCKER_BUILDKIT: '0', ...process.env },
  );
  console.log(`${name}: ${globSync('**/*', { cwd: app }).length} files of the program`);
}

main(process.argv[2] ?? 'phxsql:latest').catch((error: unknown) => {
  process.stderr.write(`image: ${reasonOf(error)}\n`);
  process.exit(1);
});
