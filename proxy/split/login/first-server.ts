import { reasonOf } from '../../../base/errors.ts';
import { encodeRefusal } from '../../client-error.ts';
import type { HeaderSource } from '../../proxy-header.ts';
import { BackendSession } from '../backend.ts';
import type { ClientChannel } from '../channel.ts';
import type { SplitHost } from '../host.ts';

const RETRY_MS = 100;

/** The server a client is greeted by: the master, or a slave while there is none. Null: the client was told why not, or is gone. */
export async function firstServer(
  channel: ClientChannel,
  host: SplitHost,
  client: HeaderSource,
): Promise<BackendSession | null> {
  const { clock, limits } = host;
  const deadline = clock.now() + limits.writeWaitMs;
  let reason = '';
  while (!channel.closed) {
    const master = host.routeMaster();
    const route = master.kind === 'target' ? master : host.routeReplica();
    const leftMs = deadline - clock.now();
    if (route.kind === 'target') {
      try {
        return await BackendSession.dial(
          route.target,
          master.kind === 'target' ? route.epoch : 0,
          host.backend,
          client,
        );
      } catch (error) {
        reason = reasonOf(error);
        if (master.kind !== 'target') host.pauseReplica(route.target.node);
      }
    } else reason = master.kind === 'wait' ? master.reason : reason;
    if (leftMs <= 0) {
      channel.end(encodeRefusal('NO_MASTER', `no master within ${Math.round(limits.writeWaitMs)} ms: ${reason}`));
      return null;
    }
    await host.nextView(Math.min(leftMs, RETRY_MS));
  }
  return null;
}
