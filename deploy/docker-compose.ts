import { readdir, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { reasonOf } from '../base/errors.ts';
import { runCommand } from '../base/system/run-command.ts';
import { unpackFromApt } from '../config/install/apt-unpack.ts';
import { defaultCacheDir } from '../config/install/cache-dir.ts';

/**
 *   node deploy/docker-compose.ts
 *
 * Prints the command for Docker Compose 2. That is `docker compose` if it is installed. Otherwise it is the path of the
 * binary from Debian sid, which is unpacked into the cache and takes the same arguments.
 */
const BYTES_MIN = 300 * 1024 * 1024;
const FOLDER = 'docker-compose-2';
/** The places of the binary in the package. The second one is a link. */
const BINARIES = ['usr/libexec/docker/cli-plugins/docker-compose', 'usr/bin/docker-compose'];

export async function dockerCompose(
  env: NodeJS.ProcessEnv,
  progress: (line: string) => void,
): Promise<readonly string[]> {
  const plugin = await runCommand(['docker', 'compose', 'version', '--short'], { timeoutMs: 20_000 });
  if (plugin.code === 0 && /^v?[2-9]/.test(plugin.stdout)) return ['docker', 'compose'];
  const cacheDir = defaultCacheDir(env);
  const find = async (): Promise<string | null> => {
    for (const name of BINARIES) {
      const path = join(cacheDir, FOLDER, name);
      if (await isFile(path)) return path;
    }
    return null;
  };
  const wanted = {
    what: 'Docker Compose 2',
    packages: ['docker-compose'],
    alone: true as const,
    bytesMin: BYTES_MIN,
    find,
    complete: async (unpacked: string): Promise<string> => {
      if ((await readdir(unpacked)).length === 0) throw new Error('the package is empty');
      return FOLDER;
    },
  };
  return [await unpackFromApt(wanted, { cacheDir, env, progress })];
}

async function isFile(path: string): Promise<boolean> {
  return stat(path).then(
    (found) => found.isFile(),
    () => false,
  );
}

if (import.meta.url === pathToFileURL(process.argv[1] ?? '').href) {
  try {
    const command = await dockerCompose(process.env, (line) => process.stderr.write(`${line}\n`));
    process.stdout.write(`${command.join(' ')}\n`);
  } catch (error) {
    process.stderr.write(`docker compose: ${reasonOf(error)}\n`);
    process.exit(1);
  }
}
