// Waits until a replica has the privileges with which a client has logged in, before the port logs in there.
//
// A session keeps the global privileges and default roles of its login. So one that began on a lagging replica would
// still have the older ones after that replica has caught up.

import { delay } from '../../../base/async.ts';
import type { Backend } from '../../routing/view.ts';
import { Watermark } from '../consistency/watermark.ts';
import type { Privileges } from '../servers/replica-link.ts';
import type { Servers } from '../servers/servers.ts';
import { askMaster, EXECUTED_QUERY, patienceWith, waitFor } from './wait-for-position.ts';

/** The pause before the next question doubles up to this. */
const ASK_AGAIN_MS_MAX = 16;

/** Rejects with SessionOver, or as a query does. */
export async function waitBeforeLogin(servers: Servers, replica: Backend): Promise<Privileges> {
  const { host, position } = servers;
  if (position.login === null && servers.master.session !== null && (await askMaster(servers)))
    position.loggedInAt(position.seen);
  if (position.login === null) return host.routeMaster().kind === 'wait' ? 'unknown' : 'older';
  if (position.login.isNone || (await reaches(servers, replica, position.login))) return 'as at the login';
  host.pauseReplica(replica.node);
  return 'older';
}

/** All sessions share the port's own connection, so none may wait inside a query there. */
async function reaches(servers: Servers, replica: Backend, required: Watermark): Promise<boolean> {
  const { clock, accounts } = servers.host;
  const waitMs = patienceWith(servers.host, replica);
  const deadline = clock.now() + waitMs;
  for (let ms = 1; ; ms = Math.min(2 * ms, ASK_AGAIN_MS_MAX)) {
    const executed = (await accounts.query(replica, EXECUTED_QUERY))?.[0]?.[0];
    // The port's own account may be missing during an upgrade. A session of the client's account then does the waiting.
    if (executed == null) return servers.visitAside(replica, (aside) => waitFor(clock, aside, required, waitMs));
    if (Watermark.of(executed).covers(required)) return true;
    if (clock.now() >= deadline) return false;
    await delay(clock, ms);
  }
}
