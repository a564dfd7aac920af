/**
 *   npm run package [-- --out DIR --release N --format deb,rpm,tar]
 *
 * Builds a .deb, an .rpm and a .tar.gz for this machine's architecture, by default into build/package. Each contains
 * Node.js, so a host needs only MySQL. The build needs micromamba, and either nfpm or Go. --release counts the builds of
 * one version, for example with a newer Node.js.
 */
import { execFileSync } from 'node:child_process';
import { cpSync, mkdirSync, mkdtempDisposableSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { gzipSync } from 'node:zlib';
import { reasonOf } from '../base/errors.ts';
import { version } from '../node/entry.ts';
import { findProgram } from '../node/process/launcher.ts';
import { buildApp, ROOT, run } from './app-files.ts';
import { licencesText, npmComponents } from './licences.ts';
import { manPage } from './man-page.ts';
import { provideNode } from './node-runtime.ts';

const NFPM_MODULE = 'github.com/goreleaser/nfpm/v2/cmd/nfpm@v2.49.1';
const FORMATS = ['deb', 'rpm', 'tar'];
const ARCHITECTURES: Readonly<Record<string, string>> = { x64: 'amd64', arm64: 'arm64' };
/** What an operator needs of the checkout. The paths stay the same, so that the links between the pages work. */
const DOCUMENTS = [
  ...['README.md', 'CHANGELOG.md', 'docs', 'deploy/node.toml', 'deploy/phxsql@.service'],
  ...['deploy/ansible', 'deploy/grafana', 'deploy/hooks', 'deploy/loadbalancer', 'deploy/prometheus'],
];

function main(): void {
  const { out, release, format } = parseArgs({
    options: {
      out: { type: 'string', default: join(ROOT, 'build', 'package') },
      release: { type: 'string', default: '1' },
      format: { type: 'string', default: FORMATS.join(',') },
    },
  }).values;
  const formats = format.split(',');
  const arch = ARCHITECTURES[process.arch];
  if (arch === undefined) throw new Error(`There are no packages for ${process.arch}.`);
  if (!/^[1-9]\d*$/.test(release)) throw new Error(`--release must be a positive whole number, not "${release}".`);
  if (formats.some((each) => !FORMATS.includes(each))) throw new Error(`--format takes ${FORMATS.join(', ')}.`);
  if (findProgram('micromamba') === null)
    throw new Error('Install micromamba, which downloads Node.js from conda-forge.');
  const packagers = formats.filter((each) => each !== 'tar');
  const [nfpm = '', ...nfpmArgs] = packagers.length === 0 ? [] : nfpmCommand();

  process.umask(0o022);
  mkdirSync(out, { recursive: true });
  using scratch = mkdtempDisposableSync(join(resolve(out), 'scratch-'));
  stage(scratch.path);
  const env = { ...process.env, VERSION: version(), RELEASE: release, ARCH: arch };
  for (const packager of packagers) {
    const args = ['package', '--config', 'package/nfpm.yaml', '--packager', packager, '--target', resolve(out)];
    run(nfpm, [...nfpmArgs, ...args], env, scratch.path);
  }
  if (formats.includes('tar')) packTar(scratch.path, join(resolve(out), `phxsql-${version()}-linux-${arch}.tar.gz`));
}

function nfpmCommand(): readonly string[] {
  if (findProgram('nfpm') !== null) return ['nfpm'];
  if (findProgram('go') !== null) return ['go', 'run', NFPM_MODULE];
  throw new Error('Install nfpm, or Go so that this script can build it. --format tar needs neither.');
}

/** Lays the files out as deploy/package/nfpm.yaml expects them. */
function stage(scratch: string): void {
  const write = (path: string, content: string | Buffer): void => {
    mkdirSync(dirname(join(scratch, path)), { recursive: true });
    writeFileSync(join(scratch, path), content);
  };
  const app = join(scratch, 'app');
  buildApp(app);
  const runtime = provideNode(join(app, 'node'), scratch);
  write('app/THIRD-PARTY-LICENSES', licencesText([...runtime, ...npmComponents()]));
  cpSync(join(ROOT, 'deploy', 'package'), join(scratch, 'package'), { recursive: true });
  renameSync(join(scratch, 'package', 'phxsql'), join(app, 'bin', 'phxsql'));
  for (const path of DOCUMENTS) cpSync(join(ROOT, path), join(scratch, 'doc', path), { recursive: true });

  // An older installation by npm may come first in the PATH, so the packaged unit names its program in full.
  const unit = readFileSync(join(ROOT, 'deploy', 'phxsql@.service'), 'utf8');
  write('phxsql@.service', unit.replace('ExecStart=/usr/bin/env phxsql ', 'ExecStart=/usr/bin/phxsql '));
  const completion = (shell: string): Buffer => execFileSync(join(app, 'bin', 'phxsql'), ['completion', shell]);
  write('share/bash-completion/completions/phxsql', completion('bash'));
  write('share/fish/vendor_completions.d/phxsql.fish', completion('fish'));
  write('share/man/man1/phxsql.1.gz', gzipSync(manPage(readFileSync(join(ROOT, 'docs', 'CLI.md'), 'utf8'), version())));
  // The checkout may have been made with another umask, and the node's user must be able to read the program.
  run('chmod', ['-R', 'u=rwX,go=rX', app, join(scratch, 'doc')]);
}

/** The archive has one folder, which runs wherever it is unpacked. */
function packTar(scratch: string, file: string): void {
  const name = `phxsql-${version()}`;
  renameSync(join(scratch, 'app'), join(scratch, name));
  cpSync(join(scratch, 'doc'), join(scratch, name), { recursive: true });
  cpSync(join(scratch, 'share'), join(scratch, name, 'share'), { recursive: true });
  run('tar', ['--create', '--gzip', '--file', file, '--owner=0', '--group=0', '--directory', scratch, name]);
  console.log(`created package: ${file}`);
}

try {
  main();
} catch (error) {
  process.stderr.write(`package: ${reasonOf(error)}\n`);
  process.exit(1);
}
