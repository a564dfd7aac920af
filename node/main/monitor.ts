import { reasonOf } from '../../base/errors.ts';
import type { Logger } from '../../base/ports.ts';
import { systemClock } from '../../base/system/system-clock.ts';
import { isLoopback, type NodeAddress, rpcAddress } from '../../base/topology.ts';
import { givenConfig, LiveConfig } from '../../config/live-config.ts';
import { parseSecret, readSecret } from '../../config/secret-file.ts';
import { isStallNews } from '../../mysqld/stalls/stall-news.ts';
import { JournalFile } from '../../observe/journal/journal-file.ts';
import { OutageRecorder } from '../../observe/journal/outage-recorder.ts';
import { CheckRunner } from '../../observe/monitor/check-runner.ts';
import { HttpServer } from '../../observe/monitor/http-server.ts';
import { Monitor } from '../../observe/monitor/monitor.ts';
import type { ToMonitor } from '../../observe/monitor/news.ts';
import { derivedReadToken } from '../../observe/monitor/read-token.ts';
import { answer, routesOf } from '../../observe/monitor/routes.ts';
import type { SwitchoverAction } from '../../observe/monitor/switchover-action.ts';
import { StatusCollector } from '../../observe/status/status-collector.ts';
import { createBinlogsvrClient } from '../../proto/binlogsvr-client.ts';
import { certificateFiles, mysqlCertificateFiles } from '../../proto/tls-files.ts';
import { version } from '../entry.ts';
import { createLogger } from '../logger.ts';
import { STOP_MS } from '../process/stop-times.ts';
import { answerSupervisor, dieWithSupervisor, onStop } from './component.ts';

const SWITCHOVER_MS = 10_000;
/** The check waits this long for news, or for a search of the log. */
const CHECK_CALL_MS = 30_000;

/**
 * The monitor process records periods without writes, calls the hooks, compares the nodes while this one is master and,
 * unless that is turned off, serves HTTP.
 */
export async function runMonitor(): Promise<void> {
  dieWithSupervisor();
  answerSupervisor('monitor');
  const config = await givenConfig();
  const { self, nodes, security, http, listen, local } = config;
  const log = createLogger(
    'monitor',
    config.node,
    1,
    new JournalFile(config.dataDir, 'monitor', config.node, systemClock),
  );
  const live = new LiveConfig(config);
  const clock = systemClock;
  const own = createBinlogsvrClient(rpcAddress({ host: local, rpc: self.rpc }), security, self.id, 'during calls');
  const source = { cluster: config.cluster, nodes, security, nodeDirs: new Map([[config.node, config.dataDir]]) };
  const collector = new StatusCollector({ ...source, self: config.node }, clock);
  const certificate = security.tls === null ? null : certificateFiles(security.tls);
  // Browsers check the host name, and the certificate for MySQL clients has all names of the cluster.
  const mysqlCertificate = security.tls === null ? null : mysqlCertificateFiles(security.tls);
  const shown = mysqlCertificate ?? certificate;
  const monitor = new Monitor({
    config: { ...config, hooks: live.part(({ hooks }) => hooks) },
    version: version(),
    certificatesExpireAt: () => ({
      ...(certificate === null ? {} : { node: certificate.facts.notAfterMs }),
      ...(mysqlCertificate === null ? {} : { mysql: mysqlCertificate.facts.notAfterMs }),
    }),
    ask: (question) => void process.send?.(question, undefined, undefined, () => {}),
    ownStatus: (timeoutMs) => own.status(timeoutMs),
    collector,
    clock,
    log,
  });
  // Node has queued the messages that arrived before this listener was added.
  process.on('message', (message: ToMonitor) => monitor.heard(message));
  const { dataDir, lease } = config;
  const outages = new OutageRecorder({ dataDir, self: config.node, leaseMs: lease.leaseMs, collector, clock });
  process.on('message', (message: ToMonitor) => {
    if (message.kind === 'view') outages.seen(message.view);
    else if (isStallNews(message)) outages.heard(message);
  });
  const check = new CheckRunner({
    self: config.node,
    security,
    config: live.part((now) => now.check),
    collector,
    save: (epoch, json, timeoutMs) => own.keepCheck(epoch, json, timeoutMs),
    awaitNews: (request, signal) => own.awaitProofNews(request, CHECK_CALL_MS, signal),
    definitions: (after) => own.definitions(after, CHECK_CALL_MS),
    writers: (request) => own.writers(request, CHECK_CALL_MS),
    cpuMs: () => {
      const { user, system } = process.cpuUsage();
      return (user + system) / 1000;
    },
    clock,
    log,
  });
  process.on('message', (message: ToMonitor) => {
    if (message.kind === 'view') check.seen(message.view);
  });
  const admin = { ...source, security: config.adminSecurity, self: config.node };
  const serve = async (): Promise<HttpServer> => {
    const token = tokenIn(http.tokenFile, 'token_file', log);
    const { readTokenFile } = http;
    const readToken =
      readTokenFile === null
        ? derivedReadToken(security.clusterSecret)
        : tokenIn(readTokenFile, 'read_token_file', log);
    // Whoever may switch over may also read.
    const readTokens = [readToken, token].filter((each) => each !== null);
    // On loopback no token crosses a network, so a browser is spared the warning about the certificate.
    const isLocal = isLoopback(listen) && isLoopback(self.host);
    const tls = http.tls || readTokenFile !== null || !isLocal ? shown : null;
    const action: SwitchoverAction = {
      token,
      switchOver: async (to, address) => {
        log.event('command', 'a holder of the token asked for a switchover over HTTP', { address, to });
        const { requestSwitchover } = await import('../../observe/status/request-switchover.ts');
        const { OperationTurn, switchoverName } = await import('../../observe/status/operation-turn.ts');
        const asked = new StatusCollector(admin, clock);
        const say = (line: string): void => log.info(line);
        const node = (at: NodeAddress) => createBinlogsvrClient(rpcAddress(at), admin.security, at.id);
        const terms = { what: switchoverName(to), by: `${address} over HTTP`, say };
        try {
          await using turn = new OperationTurn({ clock, ask: () => asked.ask(), node }, terms);
          // It does not wait, or a second click would move the master again.
          await turn.take(0, 0);
          return await requestSwitchover(admin, asked, to, SWITCHOVER_MS, say);
        } finally {
          await asked.close();
        }
      },
    };
    const routes = routesOf(monitor, tls === null ? 'http' : 'https', action, readTokens);
    const server = new HttpServer({
      host: listen,
      port: self.http,
      tls,
      alsoPlain: !http.tls,
      answer: (question) => answer(routes, question),
      log,
    });
    const port = await server.listen();
    log.info('monitor listens', { host: listen, http: port, tls: http.tls });
    return server;
  };
  const server = http.enabled ? await serve() : null;
  monitor.start();
  onStop(STOP_MS.monitor, log, async () => {
    check.close();
    await Promise.all([monitor.close(), outages.close()]);
    await server?.close();
    await collector.close();
    await own[Symbol.asyncDispose]();
  });
}

/**
 * Returns null if the file cannot be used. The monitor still starts, because health checks and metrics need no token.
 */
function tokenIn(file: string | null, setting: string, log: Logger): string | null {
  if (file === null) return null;
  try {
    return parseSecret(readSecret(file), file).clusterSecret;
  } catch (error) {
    log.event('node', `[http] ${setting} cannot be used, so its token is not accepted`, {
      reason: reasonOf(error),
    });
    return null;
  }
}
