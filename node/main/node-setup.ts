/** Checks a node's host and configuration before its processes start, and says what a change has to restart. */

import { existsSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { PhxError } from '../../base/errors.ts';
import { farBehindWarning, type MysqlInstall } from '../../base/mysql-install.ts';
import type { Logger } from '../../base/ports.ts';
import { writeAtomically } from '../../base/system/durable-file.ts';
import { readText } from '../../base/system/text-file.ts';
import { dropCacheWithoutLog } from '../../config/cluster-wide.ts';
import type { NodeConfig } from '../../config/config.ts';
import { ignoredInput } from '../../config/ignored-input.ts';
import { checkMysqldSettings } from '../../config/install/config-check.ts';
import { findMysqld, recordedMysqld } from '../../config/install/mysql-provision.ts';
import { bannerOf, takesProxyHeaders } from '../../config/install/mysqld-probe.ts';
import { olderThanDataWarning, requireSafeUpgrade } from '../../config/install/series-guard.ts';
import { fixedSettingFaults } from '../../config/mysqld/fixed-settings.ts';
import { readSettingsRecord } from '../../config/mysqld/last-good.ts';
import { requireNoFaults } from '../../config/mysqld/validate.ts';
import { mysqlFileOfNode, readMysqlInstall } from '../../config/node-dir.ts';
import { markSecretsAsClean } from '../../config/old-secrets.ts';
import { ReloadedFile } from '../../config/reloaded-file.ts';
import { newPassword } from '../../config/secret-file.ts';
import { keepStartedFile } from '../../config/started-file.ts';
import { requireUnhindered } from '../../mysqld/host/files/confinement.ts';
import { nodePaths } from '../../mysqld/host/files/node-paths.ts';
import type { RestartScope } from '../process/apply-request.ts';
import { checkMounts, checkOwnName, checkSockets } from '../process/host-checks.ts';

/** Everything that a node's processes are started with. */
export type NodeSetup = Readonly<{
  config: NodeConfig;
  text: string;
  reloaded: ReloadedFile;
  /** It is null for a witness. */
  install: MysqlInstall | null;
  /** When the files with the HTTP tokens were last written. */
  tokenTimes: readonly (number | undefined)[];
}>;

/** Leaves nothing changed in the node's directory, so it may run beside the node. @throws PhxError */
export async function checkSetup(config: NodeConfig, log: Logger): Promise<NodeSetup> {
  const tokenTimes = [config.http.tokenFile, config.http.readTokenFile]
    .filter((file) => file !== null)
    .map((file) => statSync(file, { throwIfNoEntry: false })?.mtimeMs);
  const read = { config, text: readText(config.file), reloaded: new ReloadedFile(config.file, log), tokenTimes };
  for (const warning of ignoredInput(config)) log.warn(warning);
  if (config.join?.kind === 'witness') return { ...read, install: null };
  checkMounts(config.dataDir);
  await checkSockets(nodePaths(config.dataDir).socket);
  await checkOwnName({ host: config.self.host, listen: config.listen });
  const install = await chooseMysql(config, log);
  const { tls } = config.security;
  await requireUnhindered(install, { folder: config.dataDir, files: tls?.mysql ? [tls.mysqlCa, tls.mysql] : [] });
  if (config.proxy.sendsHeader) await requireProxyHeaders(install);
  await refuseHopelessSettings(config, install, log);
  return { ...read, install };
}

/** mysqld must have stopped. @throws PhxError if a newer MySQL series must not upgrade the data */
export async function checkSeries({ config, install }: NodeSetup, log: Logger): Promise<void> {
  if (install === null) return;
  const { datadir } = nodePaths(config.dataDir);
  for (const warning of [olderThanDataWarning(datadir, install.version), farBehindWarning(install.version)])
    if (warning !== null) log.warn(warning);
  await requireSafeUpgrade(config, install, log);
}

/** Writes the files that the node's processes read when they start. */
export function writeSetup({ config, text, install }: NodeSetup): void {
  if (install !== null && config.mysqlInstallFile === null)
    writeAtomically(mysqlFileOfNode(config), `${JSON.stringify(install, null, 2)}\n`, 'durable');
  if (config.join === null) provideRootPassword(config);
  if (!config.hasOldSecrets) markSecretsAsClean(config.dataDir);
  delete process.env.PHXSQL_ROOT_PASSWORD; // The password is in its file now, so child processes need not inherit it.
  keepStartedFile(config.dataDir, text);
  dropCacheWithoutLog(config.dataDir);
}

/** Another MySQL server restarts the whole node, because binlogsvr tells its peers the version. */
export function restartScope(running: NodeSetup, next: NodeSetup): RestartScope {
  const readOnce = ({ install, config, tokenTimes }: NodeSetup): unknown => [install, config.security, tokenTimes];
  const isSame = isDeepStrictEqual(readOnce(running), readOnce(next));
  if (!isSame || running.reloaded.differsBeyondMysqld(next.reloaded)) return 'node';
  return next.install === null ? 'nothing' : 'mysqld';
}

/** Chooses the MySQL server for the agent: the one that `cluster start` found, or else the one on this machine. */
async function chooseMysql(config: NodeConfig, log: Logger): Promise<MysqlInstall> {
  if (config.mysqlInstallFile !== null) return readMysqlInstall(config);
  const { datadir } = nodePaths(config.dataDir);
  const previous = existsSync(datadir) ? await recordedMysqld(mysqlFileOfNode(config)) : null;
  const progress = (line: string): void => (line.startsWith('warning: ') ? log.warn(line) : log.info(line));
  return await findMysqld({ env: process.env, progress, previous, datadirs: [datadir] });
}

/**
 * A node that has served before falls back to its last good settings if mysqld rejects new ones. Any other node is
 * checked here. mysqld is asked only about a node without data: it does not know the plugins that existing data loads.
 */
async function refuseHopelessSettings(config: NodeConfig, install: MysqlInstall, log: Logger): Promise<void> {
  const { datadir } = nodePaths(config.dataDir);
  if (readSettingsRecord(config.dataDir).good !== null) return;
  const verdict = existsSync(datadir)
    ? {
        faults: fixedSettingFaults(config.mysqld, datadir, null).map((fault) => `${config.file}: ${fault}`),
        warnings: [],
      }
    : await checkMysqldSettings([config], async () => install);
  requireNoFaults(verdict, (line) => log.warn(line));
}

/** Without this check every client would get "packets out of order". @throws PhxError CONFIG_INVALID */
async function requireProxyHeaders(install: MysqlInstall): Promise<void> {
  const banner = await bannerOf(install);
  if (takesProxyHeaders(banner)) return;
  throw new PhxError(
    'CONFIG_INVALID',
    `proxy.send_proxy_protocol: this MySQL server takes no PROXY headers: ${banner}`,
    {
      hint: 'Remove send_proxy_protocol. Only Percona Server, with proxy_protocol_networks, accepts PROXY headers.',
    },
  );
}

/** Only the cluster's first master uses the password. On several machines, every node should get the same file. */
function provideRootPassword({ rootPasswordFile, dataDir }: NodeConfig): void {
  if (existsSync(rootPasswordFile) || rootPasswordFile !== join(dataDir, 'root.password')) return;
  const given = process.env.PHXSQL_ROOT_PASSWORD;
  writeAtomically(rootPasswordFile, `${given?.trim() || newPassword()}\n`, 'durable');
}
