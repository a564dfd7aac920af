/** Provides the Node.js that the packages contain. It is conda-forge's build, which needs only glibc 2.28 of a host. */
import { execFileSync } from 'node:child_process';
import { cpSync, globSync, readFileSync, realpathSync } from 'node:fs';
import { basename, join } from 'node:path';
import { run } from './app-files.ts';
import { type Component, licenceFilesIn } from './licences.ts';

/** OpenSSL reads its configuration from under this path, so it must be one that only root can write. */
const INSTALLED_AT = '/usr/lib/phxsql/node';

type CondaRecord = Readonly<{
  name: string;
  version: string;
  license: string;
  files: readonly string[];
  extracted_package_dir: string;
}>;

/** Copies the newest Node.js 26 and the libraries that it loads into `target`, and returns what they consist of. */
export function provideNode(target: string, scratch: string): readonly Component[] {
  const prefix = join(realpathSync(scratch), 'conda');
  run('micromamba', [
    ...['create', '--yes', '--quiet', '--prefix', prefix, '--relocate-prefix', INSTALLED_AT],
    ...['--override-channels', '--channel', 'conda-forge', 'nodejs=26'],
  ]);
  const loaded = execFileSync('ldd', [join(prefix, 'bin', 'node')], { encoding: 'utf8' });
  const libraries = [...loaded.matchAll(/=> (.+) \(0x/g)].flatMap(([, path = '']) =>
    path.startsWith(prefix) ? [join('lib', basename(path))] : [],
  );
  const files = ['bin/node', ...libraries];
  for (const file of files) cpSync(realpathSync(join(prefix, file)), join(target, file));
  // This build has no start-up snapshot, which would cost each process a fifth of a second (node/entry.ts).
  const node = join(target, 'bin', 'node');
  run(node, [`--snapshot-blob=${node}.snapshot`, '--build-snapshot', 'node:generate_default_snapshot']);
  return globSync('conda-meta/*.json', { cwd: prefix })
    .map((file) => JSON.parse(readFileSync(join(prefix, file), 'utf8')) as CondaRecord)
    .filter((record) => record.files.some((file) => files.includes(file)))
    .map(({ name, version, license, extracted_package_dir: folder }) => ({
      name,
      version,
      licence: license,
      files: licenceFilesIn(folder, 'info/licenses/**'),
    }));
}
