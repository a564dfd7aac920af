// Turns the configuration into the options of the statement-aware port, which the dump port shares.

import { internalPassword, otherPasswords } from '../../base/accounts.ts';
import type { NodeConfig } from '../../config/config.ts';
import type { LiveConfig } from '../../config/live-config.ts';
import { certificateFiles, mysqlCertificateFiles, namesCount } from '../../proto/tls-files.ts';
import { DEFAULT_SPLIT_LIMITS } from '../../proxy/split/host.ts';
import type { ProxyWorkerOptions } from '../../proxy/worker.ts';

/** Returns the options of the statement-aware port. Its certificates are reloaded while it runs. */
export function splitOptions(
  { split, proxy, security, self }: NodeConfig,
  live: LiveConfig,
): NonNullable<ProxyWorkerOptions['split']> {
  const { certificate, settings } = split;
  const perWorker = (perS: number | null): number | null => (perS === null ? null : perS / proxy.workers);
  const { tls } = security;
  const shown = certificate === null ? null : certificateFiles({ ca: tls?.ca ?? certificate.cert, ...certificate });
  // mysqld presents a certificate from the cluster's authority, or a self-signed one that cannot be verified.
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
      reads: () => live.now.split.settings.reads,
      certificate: shown === null ? null : () => shown.context,
      serverCa: servers === null ? null : () => servers.ca,
      ownHost: self.host,
      serverNames: tls !== null && namesCount(tls),
      ownPasswords: () => [internalPassword(security.clusterSecret, 'proxy'), ...otherPasswords(security, 'proxy')],
      functions: new Set(settings.functions),
      rates: settings.rates.map(({ database, readsPerS, writesPerS }) => ({
        database,
        readsPerS: perWorker(readsPerS),
        writesPerS: perWorker(writesPerS),
      })),
    },
  };
}
