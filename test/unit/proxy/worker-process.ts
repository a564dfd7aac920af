// Runs a proxy worker as a child process.

import { silentLogger } from '../../../base/ports.ts';
import { systemClock } from '../../../base/system/system-clock.ts';
import { DEFAULT_PROXY_LIMITS } from '../../../proxy/net/limits.ts';
import type { ToProxy } from '../../../proxy/routing/view.ts';
import { DEFAULT_SPLIT_LIMITS } from '../../../proxy/split/host.ts';
import { startProxyWorker } from '../../../proxy/worker.ts';
import { DEFAULT_READER_SETTINGS, DEFAULT_SPLIT_SETTINGS } from '../../support/fakes/split-settings.ts';
import { nodes } from './fakes.ts';

/**
 * The worker gets its views over IPC. Its arguments say where to listen, and the password of phxsql_proxy. It reports
 * its ports, and ends with its parent.
 */
const worker = await startProxyWorker({
  self: nodes(1)[0]!,
  listen: { host: process.argv[2] ?? '127.0.0.1', rw: 0, ro: 0 },
  limits: { ...DEFAULT_PROXY_LIMITS, distinctIds: true, handshakeMs: 600_000 }, // what passes here begins with no login
  split: {
    limits: DEFAULT_SPLIT_LIMITS,
    settings: { ...DEFAULT_SPLIT_SETTINGS, ownPasswords: () => process.argv.slice(3) },
  },
  readers: DEFAULT_READER_SETTINGS,
  clock: systemClock,
  log: silentLogger,
});
process.on('message', (message: Extract<ToProxy, { kind: 'view' }>) => worker.setView(message.view));
process.on('disconnect', () => process.exit(0));
process.send?.(worker.ports);
