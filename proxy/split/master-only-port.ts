// Serves the clients of the read-write port whose account depends on their address (accounts/relayed-logins.ts).

import type { ProxySession } from '../../base/messages/proxy-session.ts';
import type { ProxyView } from '../routing/view.ts';
import { SplitPort, type SplitPortOptions } from './split-port.ts';

/** It does not listen, knows no replica, and has none of the statement-aware port's own rules and limits. */
export class MasterOnlyPort extends SplitPort {
  constructor(options: SplitPortOptions) {
    const settings = { ...options.settings, requireTls: false, access: [], rates: [], reads: () => 'master' as const };
    super({ ...options, settings });
  }

  override setView(view: ProxyView): void {
    super.setView({ ...view, replicas: [] });
  }

  override listSessions(): ProxySession[] {
    return super
      .listSessions()
      .map(({ client, server, connectionId }) => ({ port: 'rw', client, server, connectionId }));
  }
}
