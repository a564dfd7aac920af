// The Kubernetes that the test runs on: one that it starts on this machine, or a context that the user has named.

import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, rmSync } from 'node:fs';
import { connect, createServer } from 'node:net';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { dyingWithUs } from '../../base/system/run-command.ts';
import { defaultCacheDir } from '../../config/install/cache-dir.ts';
import { startS3Server } from '../support/s3-server.ts';

export const ROOT = fileURLToPath(new URL('../../', import.meta.url));
const COMMAND_MS_MAX = 20 * 60_000;

/** Returns the output. The error of a failed command has all that it printed. */
export function run([file = '', ...args]: readonly string[], input = ''): Promise<string> {
  return new Promise((resolve, reject) => {
    const options = { cwd: ROOT, timeout: COMMAND_MS_MAX, maxBuffer: 256 * 1024 * 1024 };
    const child = execFile(file, args, options, (error, stdout) =>
      error === null
        ? resolve(stdout)
        : reject(Object.assign(new Error(`${error.message}${stdout.slice(-4000)}`), { stdout })),
    );
    child.stdin?.on('error', () => {}).end(input);
  });
}

export type Kubernetes = AsyncDisposable &
  Readonly<{
    /** The beginnings of the two commands. */
    kubectl: readonly string[];
    helm: readonly string[];
    /** The image to install, and the one to upgrade to. */
    images: readonly [string, string];
    /** Returns the backup target for a name. Null if there is no S3 server. */
    s3: ((name: string) => string) | null;
    /** Null unless the test owns the machines. */
    machines: Readonly<{ kill: (node: string) => Promise<unknown>; startAll: () => Promise<unknown> }> | null;
  }>;

export type Facility = 's3' | 'machines' | 'cert-manager';

export async function has(kubernetes: Kubernetes, facility: Facility): Promise<boolean> {
  if (facility !== 'cert-manager') return kubernetes[facility] !== null;
  return (await run([...kubernetes.kubectl, 'api-versions'])).split('\n').includes('cert-manager.io/v1');
}

/** `s3` is a target below which the test may write. Its credentials are in this process's environment. */
export function namedKubernetes(context: string, images: Kubernetes['images'], s3: string | undefined): Kubernetes {
  return {
    kubectl: ['kubectl', '--context', context],
    helm: ['helm', '--kube-context', context],
    images,
    s3: s3 === undefined ? null : (name) => s3.replace(/\/?(\?|$)/, `/${name}$1`),
    machines: null,
    [Symbol.asyncDispose]: async () => {},
  };
}

const IMAGES = ['localhost/phxsql-test:first', 'localhost/phxsql-test:second'] as const;
const HUB = '10.200.0.1';
const S3_PORT = 9000;

/** A Kubernetes that an earlier run has kept is used again. */
export async function localKubernetes({
  keep,
  build,
}: Readonly<{ keep: boolean; build: boolean }>): Promise<Kubernetes> {
  if (process.getuid?.() !== 0) throw new Error('The local Kubernetes needs root. Name another with --context.');
  const dir = process.env['PHXSQL_KUBERNETES_DIR'] || join(defaultCacheDir(process.env), 'kubernetes');
  mkdirSync(dir, { recursive: true });
  const script = [join(ROOT, 'test/kubernetes/local.sh'), dir];
  const local = (...args: string[]): Promise<string> => run([...script, ...args]);
  await using stack = new AsyncDisposableStack();
  console.log(`The programs and the logs of the local Kubernetes are in ${dir}.`);
  await local('install');
  if (build) await buildImages(join(dir, 'images.tar'));
  const wasUp = await local('run', 'true').then(Boolean, () => null);
  if (!keep) stack.defer(async () => void (await local('down')));
  await local('up');
  if (build && wasUp !== null) await local('import');
  const { port } = stack.use(await startS3Server());
  stack.use(await relayIntoHub([...script, 'run'], join(dir, 'state', 's3.sock'), port));
  const owned = stack.move();
  return {
    kubectl: [...script, 'run', 'kubectl'],
    helm: [...script, 'run', 'helm'],
    images: IMAGES,
    s3: (name) => `s3://backups/${name}?endpoint=http://${HUB}:${S3_PORT}`,
    machines: { kill: (node) => local('kill', node), startAll: () => local('up') },
    [Symbol.asyncDispose]: () => owned.disposeAsync(),
  };
}

/** The second image differs from the first by a label. The third only holds a pod's namespaces open. */
async function buildImages(file: string): Promise<void> {
  const [first, second] = IMAGES;
  const pause = 'localhost/phxsql-test:pause';
  console.log('Building the image.');
  await run([process.execPath, 'deploy/image.ts', first]);
  await run(['docker', 'build', '--tag', second, '-'], `FROM ${first}\nLABEL upgraded=true\n`);
  await run(['docker', 'build', '--tag', pause, '-'], `FROM ${first}\nENTRYPOINT ["sleep", "infinity"]\nCMD []\n`);
  await run(['docker', 'save', '--output', file, first, second, pause]);
  await run(['docker', 'rmi', '--no-prune', second, pause]);
}

/** The pods have no route to this machine, so they reach its S3 server through a Unix socket. */
async function relayIntoHub(inHub: readonly string[], path: string, port: number): Promise<Disposable> {
  rmSync(path, { force: true });
  const server = createServer((near) => {
    const far = connect(port, '127.0.0.1');
    near
      .on('error', () => far.destroy())
      .pipe(far.on('error', () => near.destroy()))
      .pipe(near);
  });
  await once(server.listen(path).unref(), 'listening');
  const program = `net.createServer((near) => {
    const far = net.connect(${JSON.stringify(path)});
    near.on('error', () => far.destroy()).pipe(far.on('error', () => near.destroy())).pipe(near);
  }).listen(${S3_PORT}, '${HUB}')`;
  const [file = '', ...args] = dyingWithUs([...inHub, process.execPath, '-e', program]);
  const child = spawn(file, args, { stdio: 'inherit' });
  return { [Symbol.dispose]: () => void child.kill() };
}
