/**
 * Applies FAILED_LOGIN_ATTEMPTS to a login at a replica. Each mysqld counts failures in its own memory, and in 8.4
 * only a login shows that it has blocked an account. So the master gets the login first, and counts for all ports.
 */

import { PhxError } from '../../../base/errors.ts';
import { parseErr } from '../../../mysql/protocol/result.ts';
import { type Account, loginNameOf } from '../accounts/account-lookup.ts';
import { isReadAsSent } from '../accounts/address-rule.ts';
import { LOGIN_ERROR, portError, WRONG_PASSWORD } from '../accounts/login-errors.ts';
import { BackendSession } from '../connections/backend-session.ts';
import { ServerConnection, ServerRefused } from '../connections/server-connection.ts';
import type { ServersHost } from '../servers/host.ts';
import type { Identity } from '../servers/session-opener.ts';
import { RETRY_MS } from './first-server.ts';

/** These say that the master has not looked at the password. */
const NO_VERDICT: readonly number[] = [LOGIN_ERROR.SHUTDOWN, LOGIN_ERROR.TOO_MANY_CONNECTIONS];

/**
 * Returns an ERR packet if the master refuses the password or has blocked the account. `candidates` are the accounts
 * that the login may get. Without a master the replica decides, because the blocks end with the master.
 */
export async function refusalOfMaster(
  host: ServersHost,
  identity: Identity,
  candidates: readonly Account[],
  deadline: number,
): Promise<Buffer | null> {
  if (isReadAsSent(loginNameOf(identity)) && !candidates.some(({ countsFailures }) => countsFailures)) return null;
  const { credentials, capabilities, charset, client } = identity;
  for (let route = host.routeMaster(); route.kind === 'target'; route = host.routeMaster()) {
    let master: BackendSession | null = null;
    try {
      let err = (await host.accounts.judge(route.target, loginNameOf(identity), client.address)).refusal;
      if (err === null) {
        master = new BackendSession(await ServerConnection.dial(route.target, route.epoch, host.backend, client));
        err = await master.login({ credentials, capabilities, charset, attributes: {}, database: '' });
      }
      if (err === null) return null;
      const { errno } = parseErr(err);
      if (NO_VERDICT.includes(errno)) throw new ServerRefused('log in', err);
      return WRONG_PASSWORD.has(errno) ? err : null;
    } catch (error) {
      if (!(error instanceof PhxError) || error.code === 'MYSQL_AUTH') throw error;
      if (host.clock.now() >= deadline) {
        const why = `only the master knows whether FAILED_LOGIN_ATTEMPTS has blocked this account: ${error.message}`;
        return portError(LOGIN_ERROR.SHUTDOWN, '08S01', why);
      }
    } finally {
      master?.connection.close();
    }
    await host.nextView(RETRY_MS);
  }
  return null;
}
