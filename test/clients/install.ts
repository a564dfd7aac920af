/** Installs the client libraries into the cache, each with its own package manager and that manager's settings. */
import { execFile } from 'node:child_process';
import { createHash } from 'node:crypto';
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { defaultCacheDir } from '../../config/install/cache-dir.ts';

const INSTALL_MS_MAX = 240_000;
/** WordPress calls its own site and others while it installs. wordpress.php stops that, and so does this. */
const NO_NETWORK = ['-d', 'allow_url_fopen=0', '-d', 'disable_functions=fsockopen,stream_socket_client,curl_init,mail'];
/** A driver's standard input is a socket, on which PHP would wait for only a minute. */
const PHP = ['php', '-d', 'display_errors=stderr', '-d', 'log_errors=0', '-d', 'default_socket_timeout=-1'];

export type Client = Readonly<{
  name: string;
  /** Building it takes a compiler, so the short form of the tests leaves it out. */
  compiled?: true;
  /** Its program also answers the request `orm`. */
  hasOrm?: true;
  /** Returns the command line of its program (driver.ts). */
  install: () => Promise<readonly string[]>;
}>;

export const CLIENTS: readonly Client[] = [
  { name: 'PHP mysqli', install: () => php('mysqli') },
  { name: 'PHP PDO', install: () => php('pdo') },
  { name: 'Connector/J with HikariCP', install: () => java('Client.java') },
  { name: 'MariaDB Connector/J with HikariCP', install: async () => [...(await java('Client.java')), 'mariadb'] },
  { name: 'PyMySQL with SQLAlchemy', hasOrm: true, install: () => python('pymysql') },
  { name: 'mysqlclient with SQLAlchemy', compiled: true, hasOrm: true, install: () => python('mysqldb') },
  { name: 'Go-MySQL-Driver', compiled: true, install: () => go('client.go') },
  { name: 'mysql2', install: async () => [process.execPath, source('node/client.ts')] },
];

const node = async (library: string): Promise<readonly string[]> => [
  process.execPath,
  source('defaults/node.ts'),
  library,
];
const phpWith = async (library: string): Promise<readonly string[]> => [...PHP, source('defaults/client.php'), library];

/** Only the long form runs these. Their programs answer only `query`, with the first column, and never reconnect. */
export const FRAMEWORKS: readonly Pick<Client, 'name' | 'install'>[] = [
  { name: 'Active Record', install: async () => ['ruby', source('defaults/client.rb')] },
  { name: 'Django', install: () => pythonFramework('django') },
  { name: 'Connector/Python', install: () => pythonFramework('connector') },
  { name: 'Laravel', install: () => phpWith('laravel') },
  { name: 'Doctrine DBAL', install: () => phpWith('doctrine') },
  { name: 'MariaDB Connector/ODBC', install: () => phpWith('odbc') },
  { name: 'MariaDB Connector/Node.js', install: () => node('mariadb') },
  { name: 'Sequelize', install: () => node('sequelize') },
  { name: 'TypeORM', install: () => node('typeorm') },
];

/** Its `install` returns the command line of a program for application.ts. */
export type PoolLibrary = Omit<Client, 'hasOrm'> &
  Readonly<{
    /** Its program serves one request at a time, so each pool needs a process. */
    servesOneRequest?: true;
  }>;

export const POOL_LIBRARIES: readonly PoolLibrary[] = [
  { name: 'HikariCP', install: () => java('Pool.java') },
  { name: 'SQLAlchemy', install: () => python('pymysql', 'pool.py') },
  { name: 'database/sql', compiled: true, install: () => go('pool/pool.go') },
  { name: 'PDO', servesOneRequest: true, install: () => php('pdo', 'pool.php') },
  { name: 'mysql2', install: async () => [process.execPath, source('node/pool.ts')] },
];

export const source = (path: string): string => join(import.meta.dirname, path);

async function run(cwd: string, program: string, ...args: readonly string[]): Promise<void> {
  await promisify(execFile)(program, args, { cwd, timeout: INSTALL_MS_MAX }).catch((error) => {
    const problem = error.code === 'ENOENT' ? `${program} is not installed` : `${error.message}${error.stdout}`;
    throw new Error(`${problem}\nThe README in test/ lists what the tests with real clients need.`);
  });
}

/** Clients are installed side by side, and those that share a folder must not fill it at the same time. */
const fillings = new Map<string, Promise<string>>();

/** Runs `fill` in an empty folder of the cache, unless it has succeeded before for the same `inputs`. */
function cached(name: string, inputs: readonly string[], fill: (dir: string) => Promise<void>): Promise<string> {
  const digest = createHash('sha256');
  for (const input of inputs) digest.update(readFileSync(source(input)));
  const dir = join(defaultCacheDir(process.env), 'clients', `${name}-${digest.digest('hex').slice(0, 12)}`);
  const filling = fillings.get(dir) ?? fillOnce(dir, fill).finally(() => fillings.delete(dir));
  fillings.set(dir, filling);
  return filling;
}

async function fillOnce(dir: string, fill: (dir: string) => Promise<void>): Promise<string> {
  const complete = join(dir, 'complete');
  if (existsSync(complete)) return dir;
  rmSync(dir, { recursive: true, force: true });
  mkdirSync(dir, { recursive: true });
  await fill(dir);
  writeFileSync(complete, '');
  return dir;
}

async function php(extension: 'mysqli' | 'pdo', program = 'client.php'): Promise<readonly string[]> {
  await run('.', 'php', '--ri', extension === 'pdo' ? 'pdo_mysql' : extension);
  return [...PHP, source(`php/${program}`), extension];
}

/** Downloads the dependencies that `pom` names, and returns their class path. */
export async function jars(name: string, pom: string): Promise<string> {
  // Some libraries name further repositories, which Maven would ask too.
  const flags = ['-B', '-q', '--ignore-transitive-repositories', '-f', source(pom)];
  const dir = await cached(name, [pom], (dir) =>
    run(dir, 'mvn', ...flags, 'dependency:copy-dependencies', `-DoutputDirectory=${dir}`),
  );
  return join(dir, '*');
}

/** Installs the packages that `requirements` names, and returns the command line of a Python that has them. */
export async function pythonWith(name: string, requirements: string): Promise<readonly string[]> {
  const dir = await cached(name, [requirements], (dir) =>
    run(dir, 'python3', '-m', 'pip', 'install', '--no-compile', '--target', dir, '-r', source(requirements)),
  );
  return ['env', `PYTHONPATH=${dir}`, 'python3'];
}

/** Returns the command line of a program that uses Connector/J. */
export async function java(program: string): Promise<readonly string[]> {
  return ['java', '-XX:TieredStopAtLevel=1', '-cp', await jars('java', 'java/pom.xml'), source(`java/${program}`)];
}

async function python(dialect: 'pymysql' | 'mysqldb', program = 'client.py'): Promise<readonly string[]> {
  return [...(await pythonWith(dialect, `python/requirements-${dialect}.txt`)), source(`python/${program}`), dialect];
}

async function pythonFramework(name: string): Promise<readonly string[]> {
  return [...(await pythonWith('frameworks', 'defaults/requirements.txt')), source('defaults/client.py'), name];
}

export async function go(program: string, module = 'go'): Promise<readonly string[]> {
  const dir = await cached('go', [`${module}/go.mod`, `${module}/${program}`], (dir) =>
    run(source(module), 'go', 'build', '-o', join(dir, 'client'), program),
  );
  return [join(dir, 'client')];
}

/** Unpacks Debian's packages without installing them, which would start servers. Returns their root. */
export const unpackDebian = (...packages: readonly [string, ...string[]]): Promise<string> =>
  cached(packages[0], [], async (dir) => {
    await run(dir, 'apt-get', 'download', ...packages);
    for (const file of readdirSync(dir)) await run(dir, 'dpkg-deb', '--extract', file, '.');
  });

/** Returns the path of the package's program. */
export async function fromCondaForge(name: string, version: string): Promise<string> {
  const create = ['create', '--yes', '--no-deps', '--override-channels', '--channel', 'conda-forge', '--prefix'];
  const dir = await cached(`${name}-${version}`, [], (dir) =>
    run(dir, 'micromamba', ...create, join(dir, 'env'), `${name}=${version}`),
  );
  return join(dir, 'env/bin', name);
}

export const OFFLINE_PHP: readonly string[] = [...PHP, ...NO_NETWORK];

/** Returns its command line. */
export async function installWordPress(): Promise<readonly string[]> {
  return [...OFFLINE_PHP, source('php/wordpress.php'), join(await unpackDebian('wordpress'), 'usr/share/wordpress')];
}
