import { spawnSync } from 'node:child_process';
import { cpSync, existsSync, globSync, mkdirSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { reasonOf } from '../base/errors.ts';
import { machineMirror } from '../node/install/machine-sources.ts';
import { WITH_MACHINE_CODE } from './machine-code.ts';

/**
 *   npm run image [-- NAME]      default phxsql:latest; PHXSQL_BASE names another base image, `machine` as PHXSQL_APT_MIRROR the mirror
 *                                this machine's apt uses
 *
 * Makes dist/, lays it with the packages that bring machine code into build/image/app, and has Docker build deploy/Dockerfile there.
 */
const root = fileURLToPath(new URL('..', import.meta.url));
const context = join(root, 'build', 'image');
const app = join(context, 'app');

/** What dist/ does not hold (build-dist.ts), and of that only what this machine's kind can run. */
const FILES_NOT_PACKED = /\.(map|md|markdown|c|cc|h|gyp|ts)$|\/prebuilds\/(?!linux-)|\/deps\//;

function run(file: string, args: readonly string[], env: NodeJS.ProcessEnv = process.env): void {
  const { status, error } = spawnSync(file, args, { stdio: ['ignore', 'inherit', 'inherit'], cwd: root, env });
  if (status !== 0)
    throw new Error(`${file} ${args.slice(0, 2).join(' ')} failed: ${error?.message ?? `status ${status}`}`);
}

/** Folders, below the root, of these packages and all that they depend on, as far as it is installed. */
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
    // The classic builder needs nothing but the daemon; the file has nothing the other one would be needed for.
    { DOCKER_BUILDKIT: '0', ...process.env },
  );
  console.log(`${name}: ${globSync('**/*', { cwd: app }).length} files of the program`);
}

main(process.argv[2] ?? 'phxsql:latest').catch((error: unknown) => {
  process.stderr.write(`image: ${reasonOf(error)}\n`);
  process.exit(1);
});
