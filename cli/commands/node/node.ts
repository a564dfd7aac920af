/** `phxsql node`: checks one node's host and configuration, and runs its supervisor. */
import { existsSync, mkdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { PhxError } from '../../../base/errors.ts';
import type { Logger } from '../../../base/ports.ts';
import { writeAtomically } from '../../../base/system/durable-file.ts';
import { systemClock } from '../../../base/system/system-clock.ts';
import { shellWord } from '../../../base/text/wording.ts';
import { rpcAddress } from '../../../base/topology.ts';
import { nodePaths } from '../../../mysqld/host/node-paths.ts';
import { dropCacheWithoutLog, readCachedSettings } from '../../../node/config/cluster-wide.ts';
import { type NodeConfig, readNodeConfig } from '../../../node/config/config.ts';
import { checkMysqldSettings } from '../../../node/config/mysqld/check.ts';
import { fixedSettingFaults } from '../../../node/config/mysqld/fixed-settings.ts';
import { readSettingsRecord } from '../../../node/config/mysqld/last-good.ts';
import { requireNoFaults } from '../../../node/config/mysqld/validate.ts';
import { markSecretsAsClean } from '../../../node/config/old-secrets.ts';
import { ReloadedFile } from '../../../node/config/reloaded-file.ts';
import { readText } from '../../../node/config/secret-file.ts';
import { keepStartedFile } from '../../../node/config/started-file.ts';
import { programArgs } from '../../../node/entry.ts';
import { findMysqld, recordedMysqld } from '../../../node/install/mysql-provision.ts';
import { bannerOf, takesProxyHeaders } from '../../../node/install/mysqld-probe.ts';
import { JournalFile } from '../../../node/journal/journal-file.ts';
import { rotateLogs } from '../../../node/log-rotation.ts';
import { createLogger } from '../../../node/logger.ts';
import { mysqlFileOfNode, readMysqlInstall } from '../../../node/node-dir.ts';
import { batchScheduling, INHERITED_SCHEDULING } from '../../../node/process/batch-scheduling.ts';
import { DirLock } from '../../../node/process/dir-lock.ts';
import { preferMemoryToSpeed } from '../../../node/process/heap.ts';
import { checkMounts, checkOwnName } from '../../../node/process/host-checks.ts';
import type { Command } from '../../../node/process/launcher.ts';
import { readLivePids } from '../../../node/process/pids-file.ts';
import { proxyCommands } from '../../../node/process/proxy-workers.ts';
import {
  AGENT_RUNTIME,
  BACKGROUND_RUNTIME,
  BINLOGSVR_RUNTIME,
  PROXY_RUNTIME,
  type Runtime,
} from '../../../node/process/runtime.ts';
import { onStopSignals } from '../../../node/process/signals.ts';
import { type ProxyFeed, Supervisor } from '../../../node/process/supervisor.ts';
import { createBinlogsvrClient } from '../../../proto/binlogsvr-client.ts';
import { ClusterWatch } from '../../../proxy/routing/cluster-watch.ts';
import type { FromProxy } from '../../../proxy/routing/view.ts';
import { newPassword } from '../../local/cluster-dir.ts';
import { endAllOf } from '../../local/manager.ts';

/** Runs the node until a signal stops it. `afterStop` runs when all its processes have ended. */
export async function runNode(file: string, afterStop: () => Promise<void> = async () => {}): Promise<void> {
  const config = readNodeConfig(file);
  preferMemoryToSpeed();
  const journal = new JournalFile(config.dataDir, 'supervisor', config.node, systemClock);
  const log = createLogger('supervisor', config.node, 1, journal);
  const stopRequest = Promise.withResolvers<string>();
  const kill: { now: () => void } = { now: () => process.exit(1) };
  const reloaded = new ReloadedFile(config.file, log);
  const reload: { now: () => void } = { now: () => {} };
  onStopSignals(
    stopRequest.resolve,
    () => kill.now(),
    () => reload.now(),
  );

  refuseAsRoot(config);
  mkdirSync(join(config.dataDir, 'run'), { recursive: true, mode: 0o700 });
  await using lock = await DirLock.take(config.dataDir, () => readLivePids(config.dataDir).supervisor);
  // We hold the lock, so any process left here has lost its supervisor. A second mysqld must not start beside it.
  await endAllOf(config.dataDir, systemClock);
  const witness = config.join?.kind === 'witness';
  if (!witness) checkMounts(config.dataDir);
  if (!witness) await checkOwnName({ host: config.self.host, listen: config.listen });
  if (!witness) await provideMysql(config, log);
  if (!witness && config.proxy.sendsHeader) await requireProxyHeaders(config);
  if (!witness) await refuseHopelessSettings(config, log);
  if (config.join === null) provideRootPassword(config);
  if (!config.hasOldSecrets) markSecretsAsClean(config.dataDir);
  for (const warning of config.warnings) log.warn(warning);
  delete process.env.PHXSQL_ROOT_PASSWORD; // The password is in its file now, so child processes need not inherit it.

  keepStartedFile(config.dataDir, readText(config.file));
  dropCacheWithoutLog(config.dataDir);

  const supervisor: Supervisor = new Supervisor({
    nodeDir: config.dataDir,
    config: reloaded.withClusterSettings(readCachedSettings(config.dataDir)) ?? config,
    onClusterSettings: (settings) => {
      const changed = reloaded.withClusterSettings(settings);
      if (changed !== null) supervisor.reload(changed);
    },
    binlogsvr: componentOf('binlogsvr', config, BINLOGSVR_RUNTIME),
    agent: witness ? null : componentOf('agent', config, AGENT_RUNTIME),
    proxies: proxyCommands(componentOf('proxy', config, PROXY_RUNTIME), config, log),
    monitor: componentOf('monitor', config, BACKGROUND_RUNTIME),
    archiver: componentOf('archiver', config, BACKGROUND_RUNTIME),
    scheduled: config.proxy.batchScheduling ? batchScheduling(log) : INHERITED_SCHEDULING,
    startFeed: (deliver) => startFeed(config, log, deliver),
    clock: systemClock,
    log,
  });
  kill.now = () => void supervisor.killAll();
  log.event('node', 'node starts', { node: config.node, cluster: config.cluster, dataDir: config.dataDir });
  reload.now = () => {
    const changed = reloaded.reload();
    if (changed !== null) supervisor.reload(changed);
  };
  supervisor.start();
  rotateLogs(join(config.dataDir, 'log'), systemClock, log, join(config.dataDir, 'store'));
  const signal = await stopRequest.promise;
  log.event('node', 'asked to stop', { signal });
  await supervisor.stop();
  await endAllOf(config.dataDir, systemClock);
  await lock.release();
  await afterStop();
  process.exit(0);
}

function componentOf(name: string, config: NodeConfig, { flags, env }: Runtime): Command {
  return {
    file: process.execPath,
    args: [...flags, ...programArgs('internal', name, '--config', config.file)],
    env: { ...process.env, ...env },
  };
}

function startFeed(config: NodeConfig, log: Logger, deliver: (view: object) => void): ProxyFeed {
  const { readOnlyFallback, masterServesReads } = config.proxy;
  const watch = new ClusterWatch({
    nodes: config.nodes,
    self: config.self,
    connect: (node) => {
      const host = node.id === config.node ? config.local : node.host;
      return createBinlogsvrClient(rpcAddress({ host, rpc: node.rpc }), config.security, node.id);
    },
    fallsBackToSuspects: readOnlyFallback === null && !masterServesReads && config.self.split === undefined,
    lease: config.lease,
    clock: systemClock,
    log,
  });
  watch.onView(deliver);
  return {
    answer: (question) => watch.answer(question as FromProxy),
    [Symbol.asyncDispose]: () => watch.close(),
  };
}

/** Run as root, the node would create files that its usual user cannot open afterwards. */
function refuseAsRoot({ node, dataDir, file }: NodeConfig): void {
  const store = statSync(join(dataDir, 'store'), { throwIfNoEntry: false });
  if (process.getuid?.() !== 0 || store === undefined || store.uid === 0) return;
  throw new PhxError('CONFIG_INVALID', `Cannot start node ${node} as root: ${dataDir} belongs to user ${store.uid}.`, {
    hint: `Use systemctl start phxsql@node, or run it as that user: setpriv --reuid ${store.uid} --clear-groups phxsql node --config ${shellWord(file)}`,
  });
}

/** Chooses the MySQL server for the agent: the one that `cluster start` found, or else the one on this machine. */
async function provideMysql(config: NodeConfig, log: Logger): Promise<void> {
  if (config.mysqlInstallFile !== null) {
    readMysqlInstall(config); // A bad file is reported once here, and not by each component.
    return;
  }
  const previous = existsSync(nodePaths(config.dataDir).datadir) ? await recordedMysqld(mysqlFileOfNode(config)) : null;
  const progress = (line: string): void => (line.startsWith('warning: ') ? log.warn(line) : log.info(line));
  const install = await findMysqld({ env: process.env, progress, previous });
  writeAtomically(mysqlFileOfNode(config), `${JSON.stringify(install, null, 2)}\n`, 'durable');
}

/**
 * A node that has served before falls back to its last good settings if mysqld rejects new ones. Any other node is
 * checked here. mysqld is asked only about a node without data: it does not know the plugins that existing data loads.
 */
async function refuseHopelessSettings(config: NodeConfig, log: Logger): Promise<void> {
  const { datadir } = nodePaths(config.dataDir);
  if (readSettingsRecord(config.dataDir).good !== null) return;
  const verdict = existsSync(datadir)
    ? {
        faults: fixedSettingFaults(config.mysqld, datadir, null).map((fault) => `${config.file}: ${fault}`),
        warnings: [],
      }
    : await checkMysqldSettings([config], async () => readMysqlInstall(config));
  requireNoFaults(verdict, (line) => log.warn(line));
}

/** Without this check every client would get "packets out of order". @throws PhxError CONFIG_INVALID */
async function requireProxyHeaders(config: NodeConfig): Promise<void> {
  const banner = await bannerOf(readMysqlInstall(config));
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
