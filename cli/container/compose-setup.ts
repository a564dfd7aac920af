// The service `setup` of deploy/compose.yaml, which runs before the nodes at every `up`. It runs `phxsql init --hosts`.
// For a new cluster it may also give node 1 its first data. That node then starts alone, and the others join it.

import { spawnSync } from 'node:child_process';
import { existsSync, globSync, mkdirSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { parse, stringify } from 'smol-toml';
import { PhxError } from '../../base/errors.ts';
import { syncDirectory, writeAtomically } from '../../base/system/durable-file.ts';
import { readText } from '../../base/system/text-file.ts';
import { readNodeConfig } from '../../config/config.ts';
import { readOptions } from '../../config/input/option-file.ts';
import { caDirOf } from '../../config/pki/paths.ts';
import { adoptedFileOf } from '../../mysqld/host/files/adopted-file.ts';
import { nodePaths } from '../../mysqld/host/files/node-paths.ts';
import { programArgs } from '../../node/entry.ts';
import { DirLock } from '../../node/process/dir-lock.ts';
import { configFileOf, nodeDirOf } from '../local/cluster-dir.ts';
import { say } from '../output.ts';
import { adoptOfficialVolume, checkOfficialVolume, imageMysqld } from './adopt-volume.ts';
import { createFirstData } from './first-data.ts';
import { initScripts, reportUnfinishedStep, stepIn } from './init-scripts.ts';
import { refuseUsedData } from './kept-data.ts';
import { checkOptions, warnOfUnusedFiles } from './mounted-options.ts';
import { ADOPTION_MARK, DATA_DIR, FIRST_DATA_MARK, hasInDataDir, OPTIONS_DIR, stepFileIn } from './places.ts';
import { forgetPasswords, recordPresentPassword, sharePasswords } from './shared-passwords.ts';
import { recordTimeZone, timeZoneIn } from './time-zone.ts';
import { givenVariables, noteEmptyPassword, readVariables } from './variables.ts';
import { checkVolumes } from './volumes.ts';

const OUT = '/setup';
const FIRST_CONFIG = configFileOf(OUT, 1);
/** Node 1 refuses to start while this file exists, and no cluster is created without that node. */
const STEP_FILE = stepFileIn(nodeDirOf(OUT, 1));
const RESTORE_STEP = 'phxsql restore';
/** A restore replaces the service's command. The next `up` adds the other hosts and names that the command has. */
const INIT_FOR_RESTORE = [
  '--hosts=node1,node2,node3',
  `--out=${OUT}`,
  '--root-password-file=/run/secrets/root_password',
];
/** Each node chooses its own, so `phxsql init` need not warn that it is left out of their files. */
const WITHOUT_DATA_DIR = { PHXSQL_DATA_DIR: '' };

const configFiles = (): readonly string[] => globSync(join(OUT, 'node-*', 'node.toml')).sort();

/** `args` are those of `phxsql init` or `phxsql restore`. */
export async function runSetup(task: 'init' | 'restore', args: readonly string[]): Promise<void> {
  if (args.includes('--help') || args.includes('-h')) return phxsql([task, ...args]);
  const adopts = checkVolumes('setup');
  if (adopts && (task === 'restore' || !isNew())) {
    throw new PhxError('DIR_FOREIGN', 'Only a new, empty cluster can adopt the data in /var/lib/mysql.', {
      hint: 'Remove that mount, or use a Compose project that has no cluster yet.',
    });
  }
  if (adopts) await checkOfficialVolume();
  await checkSeries();
  await using _lock = await DirLock.take(OUT, () => null);
  if (isNew()) await createCluster(task, args, adopts || existsSync(ADOPTION_MARK));
  else if (task === 'init') updateCluster(args);
  else {
    throw new PhxError('DIR_FOREIGN', 'Cannot restore, because this Compose project has a cluster.', {
      hint: 'A restore never overwrites data. Name a new project with `docker compose -p NAME`.',
    });
  }
  const keysDirs = configFiles().map((file) => dirname(file));
  sharePasswords(keysDirs);
  const zone = keysDirs.map(timeZoneIn).find((each) => each !== '') ?? '';
  for (const dir of keysDirs) recordTimeZone(dir, zone);
  if ((process.env['TZ'] || zone) !== zone) {
    say('warning: the cluster exists already, so TZ has no effect here. Give it to all nodes instead.');
  }
}

/** One volume that was lost does not make a cluster new. */
function isNew(): boolean {
  if (hasInDataDir('store')) return false;
  if (existsSync(STEP_FILE) || (existsSync(FIRST_DATA_MARK) && !hasInDataDir('mysql'))) return true;
  return !hasInDataDir('mysql') && configFiles().length === 0 && !existsSync(join(OUT, 'cluster.json'));
}

function updateCluster(args: readonly string[]): void {
  const unused = [...givenVariables(process.env), ...initScripts(), ...optionFiles()];
  if (unused.length > 0) say(`The cluster exists already, so these have no effect: ${unused.join(', ')}.`);
  if (optionFiles().length > 0) say('Change its settings with `phxsql config set`.');
  warnOfUnusedFiles(optionFiles(), 'Change the settings of a cluster with `phxsql config set`.');
  if (!existsSync(join(caDirOf(OUT), 'secret')) && !mayReplaceAuthority()) return;
  recordPresentPassword(caDirOf(OUT));
  phxsql(['init', ...args], WITHOUT_DATA_DIR);
}

/** The volume `setup` is gone. Running nodes would not trust a new authority, and the data needs the old secret. */
function mayReplaceAuthority(): boolean {
  const [secret] = globSync(join(OUT, 'node-*', 'secret'));
  if (secret !== undefined && !process.env['PHXSQL_NEW_AUTHORITY']) {
    say(
      'warning: the volume `setup` with the certificate authority is gone. The nodes keep their secret and certificates, but ' +
        'none can be renewed or added. For a new authority, run `docker compose down`, and then ' +
        '`docker compose run --rm -e PHXSQL_NEW_AUTHORITY=1 setup`.',
    );
    return false;
  }
  say('warning: the nodes get a new certificate authority. Clients that check certificates need the new ca.pem.');
  mkdirSync(caDirOf(OUT), { recursive: true, mode: 0o700 });
  if (secret !== undefined) writeAtomically(join(caDirOf(OUT), 'secret'), readFileSync(secret, 'utf8'), 'durable');
  return true;
}

/** Compose builds the image only if it is missing. */
async function checkSeries(): Promise<void> {
  const wanted = process.env['PHXSQL_MYSQL_SERIES'];
  const version = wanted ? (await imageMysqld()).version : null;
  if (version === null || version.startsWith(`${wanted}.`)) return;
  const problem = `PHXSQL_MYSQL_SERIES is ${wanted}, but the image has MySQL ${version}.`;
  if (isNew()) throw new PhxError('CONFIG_INVALID', problem, { hint: 'Run `docker compose build` first.' });
  say(`warning: ${problem} Read docs/UPGRADE.md before you build another.`);
}

async function createCluster(task: 'init' | 'restore', args: readonly string[], adopts: boolean): Promise<void> {
  const restores = task === 'restore';
  if (!restores && stepIn(STEP_FILE) === RESTORE_STEP) {
    throw new PhxError('CONFIG_INVALID', 'The restore into this Compose project did not finish.', {
      hint: 'Run it again. For an empty cluster, name a new project with `docker compose -p NAME`.',
    });
  }
  if (!existsSync(ADOPTION_MARK)) refuseUsedData(DATA_DIR);
  const variables = readVariables(process.env);
  for (const warning of variables.warnings) say(`warning: ${warning}`);
  checkOptions('new');
  warnOfUnusedFiles(readOptions({ kind: 'includedir', path: OPTIONS_DIR }, readText).options.map(({ file }) => file));
  const unused = [...givenVariables(process.env).filter((name) => !name.includes('ROOT_PASSWORD')), ...initScripts()];
  if (restores && unused.length > 0)
    say(`The data comes from the backup, so these have no effect: ${unused.join(', ')}.`);
  reportUnfinishedStep(STEP_FILE);
  writeAtomically(STEP_FILE, restores ? RESTORE_STEP : '', 'durable');
  removeLastAttempt();
  phxsql(['init', ...settingsFlag(), ...(restores ? INIT_FOR_RESTORE : args)], {
    ...WITHOUT_DATA_DIR,
    PHXSQL_ROOT_PASSWORD: variables.rootPassword,
  });
  for (const file of configFiles()) recordTimeZone(dirname(file), process.env['TZ'] ?? '');
  const config = readNodeConfig(FIRST_CONFIG);
  if (variables.hasEmptyPassword && !restores) noteEmptyPassword(config.rootPasswordFile);
  else if (variables.rootPassword === '') say("Root's password is in /etc/phxsql/root.password on each node.");
  else if (readFileSync(config.rootPasswordFile, 'utf8').trim() !== variables.rootPassword) {
    throw new PhxError(
      'CONFIG_INVALID',
      'PHXSQL_ROOT_PASSWORD_FILE and the environment give root different passwords.',
    );
  }
  if (restores || adopts || givenVariables(process.env).length > 0 || initScripts().length > 0) {
    mkdirSync(DATA_DIR, { recursive: true, mode: 0o700 });
    if (restores) restoreFirstNode(args);
    else if (adopts) await adoptOfficialVolume(config);
    else await createFirstData(config, variables, STEP_FILE);
    writeAtomically(FIRST_DATA_MARK, '', 'durable');
    for (const file of configFiles().filter((each) => each !== FIRST_CONFIG)) {
      writeAtomically(file, `${readFileSync(file, 'utf8')}\n[join]\nkind = "voter"\n`, 'durable');
    }
  }
  rmSync(STEP_FILE);
  await syncDirectory(dirname(STEP_FILE));
}

/** No node has run on this data, and the user may have changed the variables since. */
function removeLastAttempt(): void {
  forgetPasswords(caDirOf(OUT));
  for (const path of [
    ...configFiles(),
    join(OUT, 'cluster.json'),
    FIRST_DATA_MARK,
    ...(existsSync(ADOPTION_MARK) ? [] : [adoptedFileOf(DATA_DIR), nodePaths(DATA_DIR).datadir]),
  ]) {
    rmSync(path, { recursive: true, force: true });
  }
}

const optionFiles = (): readonly string[] => readdirSync(OPTIONS_DIR).map((name) => join(OPTIONS_DIR, name));

function settingsFlag(): readonly string[] {
  if (optionFiles().length === 0) return [];
  const file = join(OUT, 'conf.d.cnf');
  writeAtomically(file, `!includedir ${OPTIONS_DIR}\n`, 'fleeting');
  return [`--settings=${file}`];
}

/** `phxsql restore` needs a configuration that lists only its node. */
function restoreFirstNode(args: readonly string[]): void {
  const settings = parse(readFileSync(FIRST_CONFIG, 'utf8'));
  const alone = join(dirname(FIRST_CONFIG), 'restore.toml');
  writeAtomically(alone, stringify({ ...settings, nodes: (settings['nodes'] as unknown[]).slice(0, 1) }), 'fleeting');
  phxsql(['restore', ...args], { PHXSQL_CONFIG: alone });
  rmSync(alone);
}

/** A command that fails has said why, so this process ends with its status. */
function phxsql(args: readonly string[], env: NodeJS.ProcessEnv = {}): void {
  const { status, error } = spawnSync(process.execPath, programArgs(...args), {
    stdio: 'inherit',
    env: { ...process.env, ...env },
  });
  if (error !== undefined) throw error;
  if (status !== 0) process.exit(status ?? 1);
}
