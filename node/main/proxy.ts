import { certificateFiles, mysqlCertificateFiles, namesCount } from '../../proto/tls-files.ts';
import { DEFAULT_PROXY_LIMITS } from '../../proxy/limits.ts';
import { fastClock } from '../../proxy/relay/fast-clock.ts';
import type { FromProxy, ToProxy } from '../../proxy/routing/view.ts';
import { DEFAULT_SPLIT_LIMITS } from '../../proxy/split/host.ts';
import { type ProxyWorker, type ProxyWorkerOptions, startProxyWorker } from '../../proxy/worker.ts';
import type { NodeConfig } from '../config/config.ts';
import { givenConfig, LiveConfig } from '../config/live-config.ts';
import { createLogger } from '../logger.ts';
import { proxySamples } from '../metrics/of-proxy.ts';
import { STOP_MS } from '../process/stop-times.ts';
import { answerSupervisor, dieWithSupervisor, onStop } from './component.ts';

/** One proxy worker; the supervisor's feed tells it where the master is. */
export async function runProxy(): Promise<void> {
  dieWithSupervisor();
  let running: ProxyWorker | null = null;
  answerSupervisor('proxy', () => proxySamples(running));
  const config = await givenConfig();
  const log = createLogger('proxy', config.node);
  const live = new LiveConfig(config);
  const { rw, ro, split } = config.self;
  const worker = await startProxyWorker({
    self: config.self,
    listen: { host: config.listen, rw, ro, ...(split === undefined ? {} : { split }) },
    limits: live.part(({ proxy }) => ({ ...DEFAULT_PROXY_LIMITS, ...proxy.limits })),
    headersFrom: config.proxy.headersFrom,
    sendsHeader: config.proxy.sendsHeader,
    masterServesReads: config.proxy.masterServesReads,
    ...(config.proxy.freshReads === 'quorum' ? { confirm } : {}),
    ...(split === undefined ? {} : { split: splitOptions(config, live) }),
    clock: fastClock,
    log,
  });
  running = worker;
  onStop(STOP_MS.proxy, log, () => worker.close());
  // Views that came meanwhile have waited for this listener.
  process.on('message', (message: ToProxy) => {
    if (message.kind === 'view') worker.setView(message.view);
    else if (message.kind === 'confirmed') worker.confirmed(message.ticket, message);
  });
}

/** A supervisor that is gone ends us by 'disconnect'. */
function confirm(ticket: number): void {
  process.send?.({ kind: 'confirm', ticket } satisfies FromProxy, undefined, undefined, () => {});
}

/** The statement-aware port. Its certificates are read again while it runs. */
function splitOptions(
  { split, proxy, security }: NodeConfig,
  live: LiveConfig,
): NonNullable<ProxyWorkerOptions['split']> {
  const { certificate, settings } = split;
  const perWorker = (perS: number | null): number | null => (perS === null ? null : perS / proxy.workers);
  const { tls } = security;
  const shown = certificate === null ? null : certificateFiles({ ca: tls?.ca ?? certificate.cert, ...certificate });
  // mysqld shows a certificate of the cluster's authority, or one of its own that nobody can check.
  const servers = tls === null ? null : mysqlCertificateFiles(tls);
  return {
    limits: live.part((now) => ({
      ...DEFAULT_SPLIT_LIMITS,
      ...now.split.limits,
      writeWaitMs: now.proxy.limits.writeWaitMs,
      addressConnectionsMax: now.proxy.limits.addressConnectionsMax,
      handshakeMs: now.proxy.limits.handshakeMs,
      allowFrom: now.proxy.limits.allowFrom,
    })),
    settings: {
      ...settings,
      certificate: shown === null ? null : () => shown.context,
      serverCa: servers === null ? null : () => servers.ca,
      serverNames: tls !== null && namesCount(tls),
      functions: new Set(settings.functions),
      rates: settings.rates.map(({ database, readsPerS, writesPerS }) => ({
        database,
        readsPerS: perWorker(readsPerS),
        writesPerS: perWorker(writesPerS),
      })),
    },
  };
}
