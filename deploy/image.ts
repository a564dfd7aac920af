import { globSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { reasonOf } from '../base/errors.ts';
import { machineMirror } from '../node/install/machine-sources.ts';
import { buildApp, ROOT, run } from './app-files.ts';

/**
 *   npm run image [-- NAME]
 *
 * Builds the Docker image, by default phxsql:latest. It builds the program into build/image/app, and runs
 * deploy/Dockerfile there. PHXSQL_BASE names another base image. PHXSQL_APT_MIRROR names another Debian mirror, or is
 * `machine` for the one that this machine's apt uses.
 */
const context = join(ROOT, 'build', 'image');
const app = join(context, 'app');

async function main(name: string): Promise<void> {
  rmSync(context, { recursive: true, force: true });
  buildApp(app);
  const base = process.env['PHXSQL_BASE'];
  const asked = process.env['PHXSQL_APT_MIRROR'];
  const mirror = asked === 'machine' ? await machineMirror() : asked;
  run(
    'docker',
    [
      ...['build', '--tag', name, '--file', join(ROOT, 'deploy', 'Dockerfile')],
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
