/** Collects the files of the program as the image and the packages contain them, without Node.js. */
import { spawnSync } from 'node:child_process';
import { cpSync, existsSync, readFileSync } from 'node:fs';
import { join, relative } from 'node:path';
import { fileURLToPath } from 'node:url';
import { WITH_MACHINE_CODE } from './machine-code.ts';

export const ROOT = fileURLToPath(new URL('..', import.meta.url));

/** The files of the unbundled packages that are not needed to run them on Linux. */
const FILES_NOT_PACKED = /\.(map|md|markdown|c|cc|h|gyp|ts)$|\/prebuilds\/(?!linux-)|\/deps\//;

type Manifest = Readonly<Partial<Record<'dependencies' | 'optionalDependencies', Record<string, string>>>>;

/** Runs a step of a build and shows its output. */
export function run(file: string, args: readonly string[], env: NodeJS.ProcessEnv = process.env, cwd = ROOT): void {
  const { status, error } = spawnSync(file, args, { stdio: ['ignore', 'inherit', 'inherit'], cwd, env });
  if (status !== 0)
    throw new Error(`${file} ${args.slice(0, 2).join(' ')} failed: ${error?.message ?? `status ${status}`}`);
}

/** Builds the program into the empty folder `app`, and adds the packages that are not bundled. */
export function buildApp(app: string): void {
  run(process.execPath, [join(ROOT, 'deploy', 'build-dist.ts'), relative(ROOT, join(app, 'dist'))]);
  for (const part of ['bin', 'package.json', 'LICENSE']) cpSync(join(ROOT, part), join(app, part), { recursive: true });
  for (const folder of withDependencies([...WITH_MACHINE_CODE, 'uplot'])) {
    cpSync(join(ROOT, folder), join(app, folder), {
      recursive: true,
      filter: (source) => !FILES_NOT_PACKED.test(source),
    });
  }
}

/** Returns the folders of these packages and of all their installed dependencies, relative to the root. */
function withDependencies(names: readonly string[], seen = new Set<string>()): ReadonlySet<string> {
  for (const name of names) {
    const folder = join('node_modules', name);
    const manifest = join(ROOT, folder, 'package.json');
    if (seen.has(folder) || !existsSync(manifest)) continue;
    seen.add(folder);
    const { dependencies = {}, optionalDependencies = {} } = JSON.parse(readFileSync(manifest, 'utf8')) as Manifest;
    withDependencies([...Object.keys(dependencies), ...Object.keys(optionalDependencies)], seen);
  }
  return seen;
}
