// Prepares the cluster of one node that `docker run` gives when the container has no configuration.

import { randomBytes } from 'node:crypto';
import { existsSync, mkdirSync, rmSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { PhxError } from '../../base/errors.ts';
import { writeAtomically } from '../../base/system/durable-file.ts';
import { systemClock } from '../../base/system/system-clock.ts';
import { readNodeConfig } from '../../config/config.ts';
import { renderNodeConfig } from '../../config/config-render.ts';
import { DEFAULT_PORTS } from '../../config/config-schema.ts';
import { includedFiles } from '../../config/input/settings-file.ts';
import { checkMysqldSettings } from '../../config/install/config-check.ts';
import { provideAuthority } from '../../config/pki/certificates.ts';
import { adminFileOf, caDirOf, caFileOf, mysqlCertificateOf, nodeFileOf } from '../../config/pki/paths.ts';
import { newPassword } from '../../config/secret-file.ts';
import { lockAndMakeRoom } from '../../node/disk/leftovers.ts';
import { FoundingRecord } from '../../node/main/founding-record.ts';
import { provideReadToken } from '../../observe/monitor/read-token.ts';
import { provideClusterCertificates } from '../local/cluster-certificates.ts';
import { nodeDirOf } from '../local/cluster-dir.ts';
import { withoutDistinctIds } from '../local/new-node-settings.ts';
import { say } from '../output.ts';
import { adoptOfficialVolume, checkOfficialVolume, imageMysqld } from './adopt-volume.ts';
import { createFirstData } from './first-data.ts';
import { initScripts, reportUnfinishedStep } from './init-scripts.ts';
import { checkOptions, warnOfUnusedFiles } from './mounted-options.ts';
import {
  CLEAN_STOP_MARK,
  CONFIG_FILE,
  DATA_DIR,
  hasInDataDir,
  OPTIONS_DIR,
  SINGLE_DIR,
  SINGLE_NODE,
  stepFileIn,
} from './places.ts';
import { givenVariables, noteEmptyPassword, readVariables } from './variables.ts';
import { checkVolumes } from './volumes.ts';

const SECRET_FILE = join(SINGLE_DIR, 'secret');
const PASSWORD_FILE = join(SINGLE_DIR, 'root.password');
const ARGUMENTS_FILE = join(dirname(CONFIG_FILE), 'arguments.cnf');

/** `args` are options for mysqld. */
export async function prepareSingleNode(args: readonly string[]): Promise<void> {
  refuseOtherDataDir();
  const adopts = checkVolumes('single');
  if (adopts) await checkOfficialVolume();
  const options = optionLines(args);
  await using _lock = await lockAndMakeRoom(DATA_DIR, () => null);
  mkdirSync(dirname(CONFIG_FILE), { recursive: true, mode: 0o700 });
  rmSync(CLEAN_STOP_MARK, { force: true });
  writeAtomically(ARGUMENTS_FILE, options, 'fleeting');
  if (hasInDataDir('mysql') || hasInDataDir('store')) {
    if (existsSync(SECRET_FILE)) return await resume();
    throw new PhxError(
      'CONFIG_INVALID',
      `${DATA_DIR} holds other data than a single node's, and ${CONFIG_FILE} is missing.`,
      {
        hint: "Mount that node's configuration, or an empty volume for the data.",
      },
    );
  }
  checkOptions('new', [ARGUMENTS_FILE]);
  const variables = readVariables(process.env);
  if (!variables.choosesPassword && !adopts) {
    throw new PhxError('CONFIG_INVALID', `There is no ${CONFIG_FILE}, and no password for root.`, {
      hint: 'Set MYSQL_ROOT_PASSWORD to get a single node. For a cluster, use `docker compose up`, or mount the files of `phxsql init --hosts`.',
    });
  }
  for (const warning of variables.warnings) say(`warning: ${warning}`);
  const stepFile = stepFileIn(SINGLE_DIR);
  reportUnfinishedStep(stepFile);
  mkdirSync(SINGLE_DIR, { recursive: true });
  // An adoption that was interrupted has already made accounts from the secret.
  if (!existsSync(SECRET_FILE)) writeAtomically(SECRET_FILE, `${randomBytes(32).toString('hex')}\n`, 'durable');
  writeAtomically(PASSWORD_FILE, `${variables.rootPassword || newPassword()}\n`, 'durable');
  if (variables.hasEmptyPassword) noteEmptyPassword(PASSWORD_FILE);
  else if (variables.rootPassword === '' && !adopts) say(`Root's generated password is in ${PASSWORD_FILE}.`);
  await configure();
  // As with the mysql image, an empty volume asks for a new database. A tmpfs is empty at every start.
  new FoundingRecord(readNodeConfig(CONFIG_FILE)).forget();
  if (adopts) return await adoptOfficialVolume(readNodeConfig(CONFIG_FILE));
  await createFirstData(readNodeConfig(CONFIG_FILE), variables, stepFile);
  rmSync(stepFile);
}

/** The secrets would stay behind, and the next start would replace them. */
function refuseOtherDataDir(): void {
  if (resolve(process.env['PHXSQL_DATA_DIR'] || DATA_DIR) === DATA_DIR) return;
  throw new PhxError('CONFIG_INVALID', `PHXSQL_DATA_DIR is set, but a single node keeps its data in ${DATA_DIR}.`, {
    hint: `Remove that variable, and mount a named volume at /var/lib/mysql.`,
  });
}

/** A node that has data starts even with bad options, because it can fall back to its last good ones. */
async function resume(): Promise<void> {
  await configure();
  checkOptions('existing', [ARGUMENTS_FILE]);
  const unused = [...givenVariables(process.env), ...initScripts()];
  if (unused.length > 0) say(`The data exists already, so these have no effect: ${unused.join(', ')}.`);
  const { faults, warnings } = await checkMysqldSettings([readNodeConfig(CONFIG_FILE)], imageMysqld);
  for (const warning of [...faults, ...warnings]) say(`warning: ${warning}`);
}

/** Turns mysqld's arguments into the text of an option file. */
export function optionLines(args: readonly string[]): string {
  const lines = args.map((arg) => {
    const [, name, value] = /^--(\w[\w.-]*)(?:=(.*))?$/.exec(arg) ?? [];
    if (name === undefined) {
      throw new PhxError(
        'CONFIG_INVALID',
        `Cannot read the argument "${arg}". Write mysqld's options as --name=value.`,
      );
    }
    return value === undefined ? `${name}\n` : `${name}=${JSON.stringify(value)}\n`;
  });
  return lines.join('');
}

/** It runs at each start, so it also renews the certificates. */
async function configure(): Promise<void> {
  const nodes = [{ id: SINGLE_NODE.node, host: '127.0.0.1', ...DEFAULT_PORTS }];
  const cluster = { name: SINGLE_NODE.cluster, portOffset: 0, nodes, removed: [] };
  const [caDir, nodeDir] = [caDirOf(SINGLE_DIR), nodeDirOf(SINGLE_DIR, 1)];
  await provideAuthority(caDir, cluster.name, systemClock.wall());
  await provideClusterCertificates(SINGLE_DIR, cluster, systemClock.wall());
  const settings = {
    proxy: { extra_rw_port: Number(process.env['MYSQL_TCP_PORT'] || 3306), workers: 1 },
    mysqld: { includedir: OPTIONS_DIR, include: ARGUMENTS_FILE },
  };
  const text = renderNodeConfig({
    cluster: cluster.name,
    node: SINGLE_NODE.node,
    nodes,
    listen: '0.0.0.0',
    dataDir: DATA_DIR,
    secretFile: SECRET_FILE,
    rootPasswordFile: PASSWORD_FILE,
    tls: {
      ca: caFileOf(caDir),
      cert: nodeFileOf(nodeDir),
      key: nodeFileOf(nodeDir),
      mysql: mysqlCertificateOf(nodeDir),
      admin: adminFileOf(caDir),
    },
    settings: provideReadToken(caDir, dirname(CONFIG_FILE), withoutDistinctIds(settings)),
  });
  writeAtomically(CONFIG_FILE, text.replace(/^#.*/, '# This file is written anew at each start.'), 'fleeting');
  warnOfUnusedFiles(includedFiles(CONFIG_FILE));
}
