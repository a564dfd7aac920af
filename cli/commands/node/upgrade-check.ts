/** Runs `phxsql upgrade check`: tries an upgrade of MySQL on a copy of the cluster's definitions and accounts. */

import { existsSync } from 'node:fs';
import { agentLogin } from '../../../base/accounts.ts';
import { PhxError } from '../../../base/errors.ts';
import { atLeast, type MysqlInstall, type MysqlVersion, parseMysqlVersion } from '../../../base/mysql-install.ts';
import { oneLine } from '../../../base/text/one-line.ts';
import { countOf } from '../../../base/text/wording.ts';
import type { NodeConfig } from '../../../config/config.ts';
import { probeNamed } from '../../../config/install/mysql-provision.ts';
import { bannerOf } from '../../../config/install/mysqld-probe.ts';
import { noteUpgradeCheck } from '../../../config/install/series-guard.ts';
import { validateWithMysqld } from '../../../config/mysqld/validate.ts';
import { readMysqlInstall } from '../../../config/node-dir.ts';
import { accountLabel } from '../../../migrate/accounts/accounts.ts';
import type { GrantTables } from '../../../migrate/accounts/grant-tables.ts';
import { copyAccounts, readAccounts } from '../../../migrate/accounts/server-accounts.ts';
import { likenessOf, TrialServer } from '../../../migrate/copy/trial-server.ts';
import { ByteSession } from '../../../migrate/shared/byte-session.ts';
import {
  createDefinitions,
  type Definition,
  labelOf,
  readDefinitions,
  userSchemas,
} from '../../../migrate/shared/definitions.ts';
import { Report } from '../../../migrate/shared/report.ts';
import { nodePaths } from '../../../mysqld/host/files/node-paths.ts';
import { findUnreadable } from '../../../mysqld/objects/unreadable-objects.ts';
import type { UserSettings } from '../../../mysqld/settings/my-cnf.ts';
import type { ClusterClient } from '../../cluster-client.ts';
import { localConfig } from '../../local/local-config.ts';
import { print, printJson, say } from '../../output.ts';
import type { Where } from '../../status-source.ts';

export type CheckOptions = Where & Readonly<{ mysqld: string; json?: true }>;

/** A fault will break something. A warning is about something that was not checked, or that has no effect any more. */
type Outcome = Readonly<{ objects: number; faults: readonly string[]; warnings: readonly string[] }>;

const ASK_MS = 5_000;
const ERROR_LINE = /\[ERROR\] \[MY-\d+\] \[\w+\] (?!Aborting)(.*)/g;

/** Exits with 1 if it finds a fault. */
export async function checkUpgrade(cluster: ClusterClient, flags: CheckOptions): Promise<number> {
  const next = await probeNamed(flags.mysqld, '--mysqld ');
  const config = await nodeToCheck(cluster, flags);
  const old = readMysqlInstall(config);
  await requireUpgrade(old, next, config.node);
  const { objects, faults, warnings } = await cluster.unlessInterrupted(() => tryUpgrade(config, old, next));
  for (const dir of cluster.source.nodeDirs.values()) {
    if (existsSync(nodePaths(dir).datadir)) noteUpgradeCheck(dir, next.version, faults.length === 0);
  }
  const lines = [
    ...faults.map((fault) => `error: ${oneLine(fault)}`),
    ...warnings.map((warning) => `warning: ${oneLine(warning)}`),
    faults.length === 0
      ? `MySQL ${next.version} opens all ${objects} objects, and knows the settings and the accounts' plugins.`
      : `The upgrade from MySQL ${old.version} to ${next.version} has ${countOf(faults.length, 'fault')}. Nothing was changed.`,
  ];
  if (flags.json)
    await printJson({ node: config.node, from: old.version, to: next.version, objects, faults, warnings });
  else await print(lines.join('\n'));
  return faults.length === 0 ? 0 : 1;
}

/** Returns the serving node on this machine that has the oldest MySQL. */
async function nodeToCheck(cluster: ClusterClient, flags: Where): Promise<NodeConfig> {
  const { source } = cluster;
  const { replies } = await cluster.ask(ASK_MS).finally(() => cluster.close());
  const [oldest] = [...replies]
    .flatMap(([node, reply]) => {
      const agent = 'status' in reply && source.nodeDirs.has(node) ? reply.status.view.agent : null;
      return agent?.servingReads || agent?.servingWrites ? { node, version: agent.mysqlVersion ?? '' } : [];
    })
    .sort((a, b) => a.version.localeCompare(b.version, 'en', { numeric: true }));
  const config = oldest === undefined ? null : localConfig(flags, oldest.node);
  if (config !== null) return config;
  throw new PhxError('UNAVAILABLE', 'Cannot check the upgrade, because no node on this machine is serving.', {
    hint: 'Run the command on a node that `phxsql status` shows as a replica or as the master.',
  });
}

async function requireUpgrade(old: MysqlInstall, next: MysqlInstall, node: number): Promise<void> {
  const [from, to] = [old, next].map(({ version }) => parseMysqlVersion(version)) as [MysqlVersion, MysqlVersion];
  if (!atLeast(to, from)) {
    throw new PhxError(
      'MYSQL_UNSUITABLE',
      `MySQL ${next.version} is older than the ${old.version} that node ${node} runs.`,
    );
  }
  if ((await bannerOf(old).catch(() => '')).includes(`Ver ${old.version}`)) return;
  throw new PhxError(
    'MYSQL_UNSUITABLE',
    `Node ${node} runs MySQL ${old.version}, but ${old.command.at(-1)} has been replaced since.`,
    {
      hint: 'The check needs both versions. Run it on a node that still has the old one, with the new one unpacked into a folder.',
    },
  );
}

async function tryUpgrade(config: NodeConfig, old: MysqlInstall, next: MysqlInstall): Promise<Outcome> {
  const login = { socketPath: nodePaths(config.dataDir).socket, ...agentLogin(config.security) };
  say(`Reading the definitions and accounts of node ${config.node}.`);
  using live = await ByteSession.open(`node ${config.node}`, login);
  const like = await likenessOf(config, live);
  const definitions = await readDefinitions(live, await userSchemas(live));
  const accounts = await readAccounts(live);
  const settings = await validateWithMysqld(next, like.mysqld, like.server.components);
  const [faults, warnings] = [[...settings.faults], [...settings.warnings]];

  say(`Loading them into a scratch server of MySQL ${old.version}.`);
  await using trial = await TrialServer.start(old, like);
  const unchecked = new Set<Definition>();
  {
    using admin = await trial.open();
    await trial.learnTimeZones(live);
    for (const { definition, refusal } of await createDefinitions(admin, definitions)) {
      unchecked.add(definition);
      warnings.push(
        `The ${labelOf(definition)} was not checked, because it cannot be created again: ${refusal.message}`,
      );
    }
    await copyAccounts(admin, accounts, new Report());
  }
  const brokenBefore = new Set((await findUnreadable(trial.query)).map(({ name }) => name));
  const objects = definitions.filter(({ kind }) => kind !== 'DATABASE' && kind !== 'TABLESPACE').length;

  say(`Upgrading that server with MySQL ${next.version}.`);
  const mysqld = without(like.mysqld, settings.faults);
  try {
    await trial.restartWith(next, mysqld);
  } catch (error) {
    if (!(error instanceof PhxError) || error.code !== 'MYSQL_UNSUITABLE') throw error;
    const said = [...String(error.cause).matchAll(ERROR_LINE)].map(([, line]) => line);
    for (const line of said.length > 0 ? new Set(said) : [error.message]) faults.push(`mysqld does not start: ${line}`);
    // mysqld stops at its first faults, and may not say which objects have them.
    say(`That failed, so the objects are created one by one on an empty server of MySQL ${next.version}.`);
    await using empty = await TrialServer.start(next, { ...like, mysqld }).catch(nullIfItCannotRun);
    if (empty !== null) {
      await empty.learnTimeZones(live);
      faults.push(
        ...(await creationFaults(
          empty,
          definitions.filter((each) => !unchecked.has(each)),
        )),
      );
      faults.push(...(await pluginFaults(accounts, empty, next)));
    }
    warnings.push('The upgrade did not finish, so this list may be incomplete. Fix these faults and check again.');
    return { objects, faults, warnings };
  }
  for (const { name, reason } of await findUnreadable(trial.query)) {
    if (!brokenBefore.has(name))
      faults.push(`The ${name} cannot be opened (${reason}). Change it, and then take a backup.`);
  }
  faults.push(...trial.missingComponents.map((failure) => `A component of [server] is missing: ${failure}`));
  faults.push(...(await pluginFaults(accounts, trial, next)));
  return { objects, faults, warnings };
}

function nullIfItCannotRun(error: unknown): null {
  if (!(error instanceof PhxError)) throw error;
  say(`warning: ${error.message}`);
  return null;
}

async function creationFaults(server: TrialServer, definitions: readonly Definition[]): Promise<readonly string[]> {
  using admin = await server.open();
  return (await createDefinitions(admin, definitions)).map(
    ({ definition, refusal }) => `The ${labelOf(definition)} is refused by the new MySQL: ${refusal.message}`,
  );
}

/** Each fault begins with the name of its setting. */
const without = (settings: UserSettings, faults: readonly string[]): UserSettings =>
  Object.fromEntries(
    Object.entries(settings).filter(([name]) => !faults.some((fault) => fault.startsWith(`mysqld.${name}:`))),
  );

async function pluginFaults(
  accounts: GrantTables,
  trial: TrialServer,
  { version }: MysqlInstall,
): Promise<readonly string[]> {
  const plugins = await trial.query(
    "SELECT PLUGIN_NAME AS name FROM information_schema.PLUGINS WHERE PLUGIN_STATUS = 'ACTIVE'",
  );
  const lacking = accounts.rowsOf('user').filter(({ plugin }) => !plugins.some(({ name }) => name === plugin));
  return [...Map.groupBy(lacking, ({ plugin }) => plugin)].map(([plugin, rows]) => {
    const names = rows.map(({ user = '', host = '' }) => accountLabel(user, host)).join(', ');
    return `MySQL ${version} lacks the plugin ${plugin}, so ${names} could not log in. Run ALTER USER … IDENTIFIED WITH caching_sha2_password BY … first.`;
  });
}
