import { execFileSync } from 'node:child_process';
import { cpSync, mkdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterEach, describe, expect, it, test, vi } from 'vitest';
import { findRouter } from '../../bench/rigs/mysql-router.ts';
import { jars, pythonWith } from '../../clients/install.ts';
import { dockerMissing } from '../../support/compose.ts';
import { DOCUMENTS, FOLDER_PAGES, shownCommands } from '../../support/documents.ts';
import { Hosts } from '../../support/hosts.ts';
import { testMysqlInstall } from '../../support/mysqld.ts';
import { PlainServer } from '../../support/plain-server.ts';
import { FULL } from '../../support/tier.ts';
import { COMPOSE_TASKS } from '../containers/compose-script.ts';
import { BACKUPS } from './backup-script.ts';
import { isRunElsewhere } from './run-elsewhere.ts';
import {
  aside,
  CONTAINERS,
  DEVELOPERS,
  EXAMPLES,
  EXISTING_SERVER,
  FIRST_CLUSTER,
  MOVING_IN,
  SEVERAL_HOSTS,
  type Step,
} from './scripts.ts';
import { TUTORIAL } from './tutorial-script.ts';

const ROOT = fileURLToPath(new URL('../../../', import.meta.url));
const STEP_MS_MAX = 300_000;
/** The system-wide directories that the systemd unit and npm use on a separate host. */
const OWN_INSTALL = {
  PHXSQL_CACHE: '/var/cache/phxsql',
  npm_config_prefix: '/var/lib/npm',
  PATH: `/var/lib/npm/bin:${process.env['PATH']}`,
};
/** These commands run the tests, including this one. */
const BY_CI = [
  'npm ci && npm test',
  'npm ci && npm run check && npm test',
  'npm test',
  'npm run test:ci',
  'npm run test:full',
  'npm run test:clients',
];

/** The pages whose commands are typed. */
const PAGES = [
  ...DOCUMENTS,
  ...FOLDER_PAGES.filter((file) => /^(?:test\/(?:(?:bench|chaos|sim)\/)?|examples\/.*)README/.test(file)),
];

const steps: readonly Step[] = [
  ...[...FIRST_CLUSTER, ...EXAMPLES, ...BACKUPS, ...EXISTING_SERVER, ...MOVING_IN, ...CONTAINERS, ...DEVELOPERS],
  ...Object.values(COMPOSE_TASKS)
    .flat()
    .map((command) => ({ command })),
  ...SEVERAL_HOSTS.flatMap(([, typed]) => typed),
  ...TUTORIAL,
];

describe('every command that the manual shows is typed below or run by another test', () => {
  const typed = [...steps.filter((step) => step.aside !== true).map(({ command }) => command), ...BY_CI];
  /** A bare command name counts if a typed command begins with it, as `phxsql member add` does with `phxsql member`. */
  const known = (command: string): boolean =>
    typed.some((each) => each === command || each.replace(/^npx /, '').startsWith(`${command} `));

  it.each(PAGES)('of %s', (file) => {
    expect(shownCommands(file).filter((command) => !known(command) && !isRunElsewhere(file, command))).toEqual([]);
  });

  it('only the commands of the chart and of the package are left to other tests', () => {
    expect(isRunElsewhere('docs/KUBERNETES.md', 'helm install db deploy/helm/phxsql --wait')).toBe(true);
    expect(isRunElsewhere('docs/INSTALL.md', 'apt install ./phxsql.deb')).toBe(true);
    expect(isRunElsewhere('docs/INSTALL.md', 'phxsql status')).toBe(false);
    expect(isRunElsewhere('docs/OPERATIONS.md', 'systemctl stop phxsql@node')).toBe(false);
  });

  it('the tutorial shows its commands in the order in which they are typed, and what they must print', () => {
    const commands = TUTORIAL.filter((step) => step.aside !== true).map(({ command }) => command);
    const page = readFileSync(join(ROOT, 'docs/TUTORIAL.md'), 'utf8');
    expect(page.replaceAll(/^```\n[\s\S]*?^```/gm, '').match(/(?<=^ {4})\S.*/gm)).toEqual(commands);
    for (const printed of TUTORIAL.flatMap(({ prints }) => prints ?? [])) expect(page).toMatch(printed);
  });

  it('no command is typed below that the documents no longer show', () => {
    const shown = new Set(PAGES.flatMap(shownCommands));
    expect(typed.filter((command) => !shown.has(command))).toEqual([]);
  });
});

const root = process.getuid?.() === 0;

describe.runIf(FULL && root)('the commands of the manual work', { timeout: 3_600_000 }, () => {
  let hosts: Hosts;
  const copyToCache = (host: string, folder: string): void => {
    const cache = hosts.at(host, '/var/cache/phxsql');
    mkdirSync(cache, { recursive: true });
    execFileSync('cp', ['-a', folder, cache]);
  };
  /** Puts MySQL into the caches of the hosts, so that they need not each unpack their own. */
  const startHosts = async (...names: readonly string[]): Promise<void> => {
    exported.clear();
    hosts = await Hosts.start(Object.fromEntries(names.map((name, i) => [name, `10.0.0.${i + 1}`])));
    const { root } = testMysqlInstall();
    if (root === null) return; // MySQL is installed on this machine.
    for (const name of names) copyToCache(name, root);
  };
  /** The hosts cannot reach Maven Central or PyPI, so this machine installs the benchmarks' clients into their cache. */
  const installClients = async (host: string): Promise<void> => {
    vi.stubEnv('PHXSQL_CACHE', hosts.at(host, OWN_INSTALL.PHXSQL_CACHE));
    try {
      await Promise.all([jars('java', 'java/pom.xml'), pythonWith('pymysql', 'python/requirements-pymysql.txt')]);
    } finally {
      vi.unstubAllEnvs();
    }
  };
  /** A fresh checkout, without the files that npm or a test has left. */
  const checkout = (): string => {
    const folder = join(hosts.dir, 'checkout');
    const left = new Set(['node_modules', '.git', '.phxsql', 'dist'].map((each) => join(ROOT, each)));
    cpSync(ROOT, folder, { recursive: true, filter: (path) => !left.has(path) });
    return folder;
  };
  // A file system that discards the blocks of each deleted file needs minutes for the npm packages of seven hosts.
  afterEach(() => hosts[Symbol.dispose](), 900_000);

  /** The variables that later commands find in their environment, for each place. */
  const exported = new Map<string, string>();

  async function type(host: string | null, folder: string, typed: readonly Step[]): Promise<void> {
    const place = host ?? 'this machine';
    for (const { command, input, until, meanwhile, codes, prints, timeoutMs = STEP_MS_MAX } of typed) {
      if (command.startsWith('export ')) exported.set(place, command);
      const lines = [exported.get(place) ?? '', command.replace('…', '*')];
      const began = Date.now();
      const options = {
        timeoutMs,
        env: host === null ? {} : OWN_INSTALL,
        ...(input === undefined ? {} : { input }),
        ...(until === undefined ? {} : { interruptAfter: until }),
        ...(meanwhile === undefined ? {} : { leaveAfter: meanwhile }),
      };
      // A timeout ends the test, because the killed command may leave servers behind that make the next steps fail.
      const { code, output } = await hosts.run(host, folder, lines.join('\n'), options);
      // The exit code of a command that was interrupted or left running means nothing.
      const awaited = until ?? meanwhile;
      const fine = awaited === undefined ? (codes ?? [0]).includes(code ?? -1) : awaited.test(output);
      const account = `${place}: ${command} (${Date.now() - began} ms)`;
      console.log(fine ? account : `${account} FAILED with ${code}: ${output.slice(-4000)}`);
      expect.soft(fine, account).toBe(true);
      if (prints !== undefined) expect.soft(output, account).toMatch(prints);
      if (process.env['PHXSQL_TEST_TRANSCRIPT']) console.log(output);
    }
  }

  test('README.md: a cluster on this machine, and the examples of docs/CLI.md', async () => {
    await startHosts('here');
    const folder = checkout();
    await type('here', folder, FIRST_CLUSTER);
    await type('here', folder, EXAMPLES);
  });

  test('docs/TUTORIAL.md: a failover, and the restore of a dropped table', async () => {
    await startHosts('here');
    // The test of README.md types `npm ci` and `npm link`. These links take their place.
    const installed = aside(`ln -s '${ROOT}node_modules' . && ln -s "$PWD/bin/phxsql.js" "$HOSTS_DIR/bin/phxsql"`);
    await type('here', checkout(), [installed, ...TUTORIAL]);
  });

  test('docs/BACKUP.md: backups, and a restore to a point in time', async () => {
    await startHosts('here');
    await type('here', checkout(), BACKUPS);
  });

  test('docs/INSTALL.md: from an existing server', async () => {
    await startHosts('old');
    const server = await PlainServer.make(hosts.at('old', '/var/lib/made'));
    await server.start(['--gtid-mode=ON', '--enforce-gtid-consistency=ON']);
    await server.query('CREATE DATABASE shop', 'CREATE TABLE shop.orders (id INT PRIMARY KEY)');
    await server.stop();
    // The directory must be on the file system of the data, because the data is moved.
    cpSync(checkout(), hosts.at('old', '/var/lib/checkout'), { recursive: true });
    const prepared = aside('mv /var/lib/made/data /var/lib/stopped-server');
    await type('old', '/var/lib/checkout', [prepared, ...EXISTING_SERVER]);
  });

  test('docs/MIGRATE.md: moving a running server', async () => {
    await startHosts('old');
    const server = await PlainServer.make(hosts.at('old', '/var/lib/made'));
    await server.start(['--gtid-mode=ON', '--enforce-gtid-consistency=ON']);
    await server.query(
      "INSTALL PLUGIN clone SONAME 'mysql_clone.so'",
      "CREATE USER mover IDENTIFIED BY 'moves'",
      'GRANT REPLICATION SLAVE, REPLICATION CLIENT, BACKUP_ADMIN, SYSTEM_VARIABLES_ADMIN ON *.* TO mover',
      'GRANT SELECT, SHOW VIEW, TRIGGER, EVENT, LOCK TABLES ON *.* TO mover',
      'GRANT RELOAD, REPLICATION_SLAVE_ADMIN, SET_ANY_DEFINER, SYSTEM_USER ON *.* TO mover',
      "CREATE USER root@'%' ACCOUNT LOCK",
      "GRANT ALL ON *.* TO root@'%' WITH GRANT OPTION",
    );
    await server.stop();
    const options =
      '--user=root --datadir=/var/lib/made/data --socket=/var/lib/made/s --mysqlx=OFF --secure-file-priv=NULL';
    const gtids = '--gtid-mode=ON --enforce-gtid-consistency=ON';
    const started = aside(`"$HOSTS_DIR/bin/server/mysqld" --no-defaults ${options} ${gtids} 2>&1`, {
      meanwhile: /ready for connections/,
    });
    await type('old', checkout(), [started, ...MOVING_IN]);
  });

  test('docs/OPERATIONS.md: from three hosts to one that is left', async () => {
    await startHosts('db1', 'db2', 'db3', 'db4', 'db5', 'db6', 'db7');
    const folder = checkout();
    for (const [places, typed] of SEVERAL_HOSTS) {
      for (const place of places) await type(place, place === null ? folder : '~', typed);
    }
  });

  test('docs/DOCKER.md: without a registry', async (context) => {
    const missing = await dockerMissing();
    if (missing !== null) context.skip(missing);
    await startHosts();
    await type(null, checkout(), CONTAINERS);
  });

  test('CONTRIBUTING.md, docs/TESTING.md and docs/PERFORMANCE.md: what developers run', async () => {
    await startHosts('dev');
    copyToCache('dev', (await findRouter(console.log)).root); // The host cannot reach a Debian mirror.
    await installClients('dev');
    const folder = checkout();
    // The simulator names the commit that it runs, and the benchmarks unpack the release from the history.
    const git = `git init -q && git fetch -q '${ROOT}' HEAD && git reset -q FETCH_HEAD`;
    await type('dev', folder, [aside(git), ...DEVELOPERS]);
  });
});
