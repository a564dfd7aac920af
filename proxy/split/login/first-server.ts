/** Finds the server at which a client's own login is tried. */

import { reasonOf } from '../../../base/errors.ts';
import { parseErr } from '../../../mysql/protocol/result.ts';
import { encodeEarlyError } from '../../net/client-error.ts';
import type { HeaderSource } from '../../net/proxy-header.ts';
import { LOGIN_ERROR, LoginRefused, portError } from '../accounts/login-errors.ts';
import { BackendSession } from '../connections/backend-session.ts';
import type { ClientChannel } from '../connections/client-channel.ts';
import { ServerConnection, ServerRefused } from '../connections/server-connection.ts';
import type { ServersHost } from '../servers/host.ts';

export const RETRY_MS = 100;

/**
 * Dials the master, or a replica while there is no master. Returns null if the client has left, and rejects with
 * LoginRefused if no server can be had in time. `sequence` is that of the error, and 0 before the greeting.
 */
export async function firstServer(
  channel: ClientChannel,
  host: ServersHost,
  client: HeaderSource,
  sequence: number,
  deadline: number = host.clock.now() + host.limits.writeWaitMs,
): Promise<BackendSession | null> {
  const refusal = (errno: number, sqlState: string, why: string): LoginRefused =>
    new LoginRefused(sequence === 0 ? encodeEarlyError(errno, why) : portError(errno, sqlState, why), sequence);
  let reason = '';
  while (!channel.ended) {
    if (host.view.closed !== undefined) throw refusal(LOGIN_ERROR.SHUTDOWN, '08S01', host.view.closed);
    const master = host.routeMaster();
    const route = master.kind === 'target' ? master : host.routeReplica();
    const leftMs = deadline - host.clock.now();
    if (route.kind === 'target') {
      const epoch = master.kind === 'target' ? route.epoch : 0;
      try {
        return new BackendSession(await ServerConnection.dialForClient(route.target, epoch, host.backend, client));
      } catch (error) {
        reason = reasonOf(error);
        if (master.kind !== 'target') host.pauseReplica(route.target.node);
        else if (error instanceof ServerRefused) {
          // The master is there and says no, for example "Too many connections". Waiting would only hide that.
          const { errno } = parseErr(error.err);
          if (errno !== LOGIN_ERROR.SHUTDOWN) throw refusal(errno, '08004', reason);
        }
      }
    } else if (master.kind === 'wait') reason = master.reason;
    if (leftMs <= 0) {
      const why = `no master within ${Math.round(host.limits.writeWaitMs)} ms: ${reason}`;
      throw refusal(LOGIN_ERROR.SHUTDOWN, '08S01', why);
    }
    await host.nextView(Math.min(leftMs, RETRY_MS));
  }
  return null;
}
