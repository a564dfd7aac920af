// Downloads Debian packages and unpacks them into the user's cache, without installing anything.
import { mkdir, rename, rm, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { PhxError } from '../../base/errors.ts';
import { requireFreeDisk } from '../../base/system/disk-space.ts';
import { FileLock } from '../../base/system/file-lock.ts';
import { dyingWithUs, runCommand } from '../../base/system/run-command.ts';
import { AptDownload, type Verification } from './apt-download.ts';
import { type DebianMirror, debianMirrors } from './apt-sources.ts';
import { readSources } from './machine-sources.ts';
import { debianArch, isExecutable } from './mysqld-probe.ts';

/** The suite that carries MySQL itself; Debian's stable suites carry MariaDB. */
const SUITE = 'sid';
/** The length of one wait for another process that is downloading. */
const LOCK_WAIT_MS = 5000;
/** This allows for slow networks: 66 MB in half an hour is 37 KB/s. */
const LOCK_WAITS_MAX = 360;
const UNPACK_MS_MAX = 120_000;
const DEBIAN_KEYRING = '/usr/share/keyrings/debian-archive-keyring.gpg';

export type UnpackOptions = Readonly<{
  cacheDir: string;
  progress(line: string): void;
  signal?: AbortSignal;
  /** For tests: the keyrings to begin with, instead of those the machine's sources name. */
  keyrings?: readonly string[];
  /** For tests: where apt's configuration is. */
  aptEtc?: string;
  /** For tests: CPU architecture by Node's name. */
  arch?: string;
  env: NodeJS.ProcessEnv;
}>;

/** Which Debian packages to unpack, and how to use them. `Tree` is the caller's description of a finished folder. */
export type Wanted<Tree> = Readonly<{
  /** The name in progress lines and errors, such as `MySQL`. */
  what: string;
  packages: readonly string[];
  /** Leaves out the dependencies of the packages. */
  alone?: true;
  /** The disk space for the packages, the lists and the unpacked files together. */
  bytesMin: number;
  /** The newest usable folder of the cache, or null. */
  find: () => Promise<Tree | null>;
  /** Prunes the unpacked tree, and returns the name that it gets in the cache. @throws PhxError */
  complete: (unpacked: string) => Promise<string>;
}>;

/**
 * Debian's packages, unpacked for this user; nothing in the system is touched.
 *
 *   cacheDir/<name>     a complete, pruned tree; appears by rename
 *   cacheDir/download/  apt's private state; kept when interrupted, so that the next run goes on
 *   cacheDir/unpack/    being filled
 *   cacheDir/lock       held by whoever downloads
 *
 * Throws MYSQL_UNSUITABLE (no apt, no Debian mirror, unknown CPU), DISK_TOO_SMALL, UNAVAILABLE (network), CANCELLED.
 */
export async function unpackFromApt<Tree>(wanted: Wanted<Tree>, options: UnpackOptions): Promise<Tree> {
  const { cacheDir, progress } = options;
  const { debian } = debianArch(options.arch);
  const cached = await wanted.find();
  if (cached !== null) return cached;
  const mirrors = await requireApt(options.aptEtc ?? '/etc/apt', options.env);
  await mkdir(cacheDir, { recursive: true, mode: 0o700 });
  await using _lock = await lockCache(options);
  const another = await wanted.find(); // Another process may have finished while we waited.
  if (another !== null) return another;
  await requireFreeDisk(cacheDir, wanted.bytesMin, `downloading and unpacking ${wanted.what}`);
  progress(`no ${wanted.what} on this machine: downloading Debian's packages into ${cacheDir}`);

  const failures: PhxError[] = [];
  for (const mirror of mirrors) {
    try {
      await fromMirror(mirror, debian, wanted, options);
      const made = await wanted.find();
      if (made !== null) return made;
      throw new PhxError('MYSQL_UNSUITABLE', `unpack ${wanted.what}: the packages from ${mirror.uri} cannot be used`);
    } catch (error) {
      if (!(error instanceof PhxError) || error.code === 'CANCELLED' || error.code === 'DISK_TOO_SMALL') throw error;
      progress(error.message);
      failures.push(error);
    }
  }
  const last = failures.at(-1) as PhxError;
  throw failures.length === 1
    ? last
    : new PhxError(last.code, failures.map((failure) => failure.message).join('; '), { cause: last, ...hintOf(last) });
}

async function fromMirror<Tree>(
  mirror: DebianMirror,
  arch: string,
  wanted: Wanted<Tree>,
  options: UnpackOptions,
): Promise<void> {
  const { cacheDir, progress } = options;
  const download = await AptDownload.prepare(join(cacheDir, 'download'), arch, progress, options.signal);
  progress(`reading the package lists of ${mirror.uri} ${SUITE}`);
  await updateVerified(download, mirror, options);
  const unpacked = join(cacheDir, 'unpack');
  await rm(unpacked, { recursive: true, force: true });
  await mkdir(unpacked, { mode: 0o700 });
  const debs = wanted.alone ? await download.alone(wanted.packages) : await download.packages(wanted.packages);
  let done = 0;
  for (const deb of debs) {
    const result = await runCommand(dyingWithUs(['dpkg', '--extract', deb, unpacked]), {
      timeoutMs: UNPACK_MS_MAX,
      ...(options.signal === undefined ? {} : { signal: options.signal }),
    });
    if (result.code !== 0) {
      await rm(deb, { force: true }); // It may be damaged, so the next run downloads it again.
      throw new PhxError('UNAVAILABLE', `unpack ${deb}: ${result.stderr.trim()}`);
    }
    done += 1;
    if (done % 15 === 0 || done === debs.length) progress(`unpacked ${done} of ${debs.length} packages`);
  }
  const name = await wanted.complete(unpacked);
  await syncFileSystem(unpacked);
  const target = join(cacheDir, name);
  await rm(target, { recursive: true, force: true });
  await rename(unpacked, target);
  await rm(join(cacheDir, 'download'), { recursive: true, force: true });
  progress(`${wanted.what} is ready in ${target}`);
}

/**
 * Package lists are accepted only with a signature by a key this machine already trusts. If the suite has moved on to
 * keys that are newer than the machine's, they come from a debian-archive-keyring package which those older keys vouch
 * for.
 */
async function updateVerified(download: AptDownload, mirror: DebianMirror, options: UnpackOptions): Promise<void> {
  const { progress } = options;
  const keyrings = options.keyrings ?? (await machineKeyrings(mirror, download));
  if (mirror.trusted) progress(`${mirror.uri} is marked as trusted by this machine's administrator`);
  const own: Verification = { keyrings, trusted: mirror.trusted };
  const first = await download.update(mirror.uri, SUITE, own);
  if (first.kind === 'ok') return;
  if (first.kind === 'failed') throw first.error;
  const tried = new Set<string>();
  for (const suite of [...mirror.suites, 'stable', 'testing']) {
    if (suite === SUITE || suite === 'unstable' || tried.has(suite)) continue;
    tried.add(suite);
    progress(`${SUITE} is signed with newer keys than this machine has; looking for them in ${suite}`);
    const newer = await download.keyringFrom(mirror.uri, suite, own);
    if (newer === null) continue;
    const again = await download.update(mirror.uri, SUITE, { keyrings: [...(keyrings ?? []), newer], trusted: false });
    if (again.kind === 'ok') return;
    if (again.kind === 'failed') throw again.error;
  }
  if (options.env['PHXSQL_ALLOW_UNVERIFIED'] === '1') {
    progress(`WARNING: downloading from ${mirror.uri} without verifying signatures, as PHXSQL_ALLOW_UNVERIFIED=1 says`);
    const blind = await download.update(mirror.uri, SUITE, { keyrings: null, trusted: true });
    if (blind.kind === 'ok') return;
    throw blind.error;
  }
  throw new PhxError('MYSQL_UNSUITABLE', `${first.error.message}; no newer signing keys were found either`, {
    cause: first.error,
    hint: 'Update the package debian-archive-keyring, or install MySQL yourself and set PHXSQL_MYSQLD. If you trust the network, you can instead set PHXSQL_ALLOW_UNVERIFIED=1.',
  });
}

/** Returns the keyrings that the machine's source names, and Debian's own. Null makes apt use its global keyrings. */
async function machineKeyrings(mirror: DebianMirror, download: AptDownload): Promise<readonly string[] | null> {
  const named = mirror.signedBy;
  const files = named === null ? [] : 'files' in named ? [...named.files] : [await download.saveKey(named.key)];
  // `signed-by` may also hold fingerprints of keys in the global keyrings: those only apt can look up.
  const paths = files.filter((file) => file.startsWith('/'));
  const found: string[] = [];
  for (const path of new Set([...paths, DEBIAN_KEYRING])) {
    if (
      await stat(path).then(
        () => true,
        () => false,
      )
    )
      found.push(path);
  }
  return found.length === 0 ? null : found;
}

/** Returns the machine's Debian mirrors. Throws if Debian's packages cannot be used here. */
async function requireApt(aptEtc: string, env: NodeJS.ProcessEnv): Promise<readonly DebianMirror[]> {
  const missing: string[] = [];
  for (const tool of ['apt-get', 'dpkg', 'setpriv', 'flock']) {
    const folders = ['/usr/bin', '/bin', ...(env['PATH'] ?? '').split(':')];
    const found = await Promise.all(folders.map((folder) => isExecutable(join(folder, tool))));
    if (!found.includes(true)) missing.push(tool);
  }
  if (missing.length > 0) {
    throw new PhxError(
      'MYSQL_UNSUITABLE',
      `this system has no ${missing.join(', ')}, so Debian's packages cannot be used`,
    );
  }
  const mirrors = debianMirrors(await readSources(aptEtc));
  if (mirrors.length > 0) return mirrors;
  throw new PhxError('MYSQL_UNSUITABLE', `the apt sources in ${aptEtc} name no mirror of the Debian archive`);
}

async function lockCache({ cacheDir, progress, signal }: UnpackOptions): Promise<FileLock> {
  for (let i = 0; i < LOCK_WAITS_MAX; i += 1) {
    if (signal?.aborted) throw new PhxError('CANCELLED', 'wait for the MySQL download: cancelled');
    const lock = await FileLock.tryAcquire(join(cacheDir, 'lock'), i === 0 ? 0 : LOCK_WAIT_MS);
    if (lock !== null) return lock;
    if (i % 6 === 0) progress('another process is downloading MySQL into the same cache; waiting for it');
  }
  throw new PhxError('TIMEOUT', `wait for ${join(cacheDir, 'lock')}: another process has held it for half an hour`);
}

/** Calls syncfs(2) through sync(1), so that a power cut cannot leave the renamed tree with empty files. */
async function syncFileSystem(path: string): Promise<void> {
  await runCommand(['sync', '--file-system', path], { timeoutMs: UNPACK_MS_MAX });
}

function hintOf(error: PhxError): { hint?: string } {
  return error.hint === undefined ? {} : { hint: error.hint };
}
