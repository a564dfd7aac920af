import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { reasonOf } from '../base/errors.ts';
import { machineMirror } from '../config/install/machine-sources.ts';
import { ROOT, run } from './app-files.ts';

/**
 *   npm run image [-- NAME]
 *
 * Builds the Docker image, by default phxsql:latest, as `docker compose build` does. PHXSQL_MYSQL_SERIES chooses the
 * series of MySQL, PHXSQL_MYSQL_TARBALL Oracle's own build of it, and PHXSQL_BASE another base image. PHXSQL_APT_MIRROR
 * names another Debian mirror, or is `machine` for the one that this machine's apt uses.
 */
async function main(name: string): Promise<void> {
  // Compose reads this file too, and both must choose the same series.
  if (existsSync(join(ROOT, '.env'))) process.loadEnvFile(join(ROOT, '.env'));
  const { PHXSQL_BASE, PHXSQL_APT_MIRROR, PHXSQL_MYSQL_SERIES, PHXSQL_MYSQL_TARBALL } = process.env;
  const args = Object.entries({
    BASE: PHXSQL_BASE,
    APT_MIRROR: PHXSQL_APT_MIRROR === 'machine' ? await machineMirror() : PHXSQL_APT_MIRROR,
    MYSQL_SERIES: PHXSQL_MYSQL_SERIES,
    MYSQL_TARBALL: PHXSQL_MYSQL_TARBALL,
  }).flatMap(([key, value]) => (value ? ['--build-arg', `${key}=${value}`] : []));
  run(
    'docker',
    ['build', '--tag', name, '--file', join(ROOT, 'deploy', 'Dockerfile'), ...args, ROOT],
    // The classic builder needs only the daemon, and the Dockerfile uses no feature of BuildKit.
    { DOCKER_BUILDKIT: '0', ...process.env },
  );
}

main(process.argv[2] ?? 'phxsql:latest').catch((error: unknown) => {
  process.stderr.write(`image: ${reasonOf(error)}\n`);
  process.exit(1);
});
