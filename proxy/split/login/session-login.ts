// Runs the part of a client's login that involves a server. greet.ts has the exchange with the client before it.

import { PhxError } from '../../../base/errors.ts';
import { CAPABILITY, hasCapability } from '../../../mysql/protocol/capabilities.ts';
import { encodePackets } from '../../../mysql/protocol/packet.ts';
import { parseErr } from '../../../mysql/protocol/result.ts';
import { encodeTrackedOk, parseTrackedOk } from '../../../mysql/protocol/session-track.ts';
import { encodeEarlyError } from '../../net/client-error.ts';
import { loginNameOf } from '../accounts/account-lookup.ts';
import { namingClient } from '../accounts/address-rule.ts';
import { LOGIN_ERROR, LoginRefused, portError } from '../accounts/login-errors.ts';
import type { BackendSession } from '../connections/backend-session.ts';
import type { ClientChannel } from '../connections/client-channel.ts';
import { QUERY_INTERRUPTED, ServerRefused } from '../connections/server-connection.ts';
import { type Identity, SessionOver } from '../servers/session-opener.ts';
import { type LoginHost, loggingFailure } from './authenticate.ts';
import { refusalOfMaster } from './blocked-accounts.ts';
import { firstServer, RETRY_MS } from './first-server.ts';
import type { Greeted } from './greet.ts';
import { watchTlsRequirement } from './tls-requirement.ts';

/** A further check of a login that a server has accepted. */
export interface LoginCheck {
  /** Returns an ERR packet if the client is refused all the same. */
  refusal(server: BackendSession): Promise<Buffer | null>;
}

/** What holds a client's session on its first server. */
export interface LoginTarget {
  readonly identity: Identity;
  /** Returns the ERR packet if the server refuses the client. */
  logIn(server: BackendSession): Promise<Buffer | null>;
  /** The login has failed, and `server` is about to be closed. */
  abandon(server: BackendSession): void;
  /** Replaces `firstServer` for another attempt. */
  nextServer?(sequence: number): Promise<BackendSession | null>;
}

/** A server says these while it hands over its role or stops. The next master takes the login. */
const SERVER_IS_LEAVING: ReadonlySet<number> = new Set([
  LOGIN_ERROR.SHUTDOWN,
  LOGIN_ERROR.OFFLINE_MODE,
  QUERY_INTERRUPTED,
]);
const CERTIFICATE_HINT =
  ' (phxsql: if this account requires a client certificate, use the read-write port, or the read-only port ' +
  'from an address in [proxy] ro_pass_through_from. This connection cannot pass a certificate on. ' +
  'If it is one of those, the host of another account prevents that, which phxsql doctor names.)';

/**
 * Runs `logIn` in one of the login slots of the client's address (max_logins_per_address). A client that hangs up gives
 * its slot back at once, whatever its login is waiting for. Rejects with LoginRefused if no slot comes free in time.
 */
export async function inLoginSlot(
  channel: ClientChannel,
  { logins, limits }: LoginHost,
  address: string,
  logIn: () => Promise<boolean>,
): Promise<boolean> {
  const hungUp = new AbortController();
  let held = false;
  let hasLoggedIn = false;
  const release = (): void => {
    if (held) logins.end(address, hasLoggedIn);
    held = false;
  };
  channel.onEnded = () => {
    hungUp.abort();
    release();
  };
  try {
    held = await logins.beginWithin(address, limits.writeWaitMs, hungUp.signal);
    if (hungUp.signal.aborted) return false;
    if (!held) throw new LoginRefused(encodeEarlyError(LOGIN_ERROR.TOO_MANY_CONNECTIONS, logins.refusal(address)), 0);
    hasLoggedIn = await logIn();
    return hasLoggedIn;
  } finally {
    channel.onEnded = () => {};
    release();
  }
}

/**
 * Logs the client in at `first`, or at the next server if that one goes away meanwhile. Returns the packets that end
 * the client's login, or null if the client has left. Rejects with LoginRefused.
 */
export function logInAtServer(
  channel: ClientChannel,
  host: LoginHost,
  servers: LoginTarget,
  greeted: Greeted,
  first: BackendSession,
  guest: LoginCheck | null = null,
): Promise<Buffer | null> {
  const { credentials, client } = greeted.identity;
  const login = tryServers(channel, host, servers, greeted, first, guest);
  return loggingFailure(host, credentials.user, client.address, login);
}

async function tryServers(
  channel: ClientChannel,
  host: LoginHost,
  servers: LoginTarget,
  greeted: Greeted,
  first: BackendSession,
  guest: LoginCheck | null,
): Promise<Buffer | null> {
  const { credentials, client } = greeted.identity;
  const deadline = host.clock.now() + host.limits.writeWaitMs;
  let server: BackendSession | null = first;
  while (server !== null) {
    const err = await tryServer(host, servers, server, guest, deadline);
    if (err === null) {
      host.passwords.remember(credentials);
      host.savedLogins.accepted(credentials);
      return welcome(greeted, server);
    }
    servers.abandon(server);
    server.connection.close();
    const { errno } = parseErr(err);
    if (!SERVER_IS_LEAVING.has(errno) || host.clock.now() >= deadline) {
      const named = namingClient(err, client.address);
      if (errno !== LOGIN_ERROR.ACCESS_DENIED) throw new LoginRefused(named, greeted.sequence);
      host.passwords.forget(credentials);
      // MySQL gives the same error for a missing certificate as for a wrong password.
      const hint = Buffer.from(channel.hasCertificate ? CERTIFICATE_HINT : '');
      throw new LoginRefused(Buffer.concat([named, hint]), greeted.sequence);
    }
    if (!server.isMaster) host.pauseReplica(server.target.node);
    await host.nextView(RETRY_MS);
    server = await (servers.nextServer?.(greeted.sequence) ??
      firstServer(channel, host, client, greeted.sequence, deadline));
  }
  return null;
}

/** Returns null if the session is open, and otherwise an ERR that says why it is not. */
async function tryServer(
  host: LoginHost,
  servers: LoginTarget,
  server: BackendSession,
  guest: LoginCheck | null,
  deadline: number,
): Promise<Buffer | null> {
  const { credentials, client } = servers.identity;
  const tlsRefusal = watchTlsRequirement(server, credentials, client.address, host.accounts);
  try {
    const refused =
      (await accountRefusal(host, servers.identity, server, deadline)) ??
      (await servers.logIn(server)) ??
      (await tlsRefusal());
    return refused ?? (await guest?.refusal(server)) ?? null;
  } catch (error) {
    if (error instanceof ServerRefused) return error.err;
    if (!(error instanceof PhxError || error instanceof SessionOver)) throw error;
    if (server.lost !== null || error instanceof SessionOver || error.code === 'MYSQL_DOWN') {
      return portError(LOGIN_ERROR.SHUTDOWN, '08S01', error.message);
    }
    if (error.code === 'MYSQL_AUTH') return portError(LOGIN_ERROR.UNSUPPORTED_AUTH, '08004', error.message);
    return portError(LOGIN_ERROR.MALFORMED_PACKET, 'HY000', error.message);
  }
}

/** Applies what `server` cannot know: the client's address, and which accounts the master has blocked. */
async function accountRefusal(
  host: LoginHost,
  identity: Identity,
  { target, isMaster }: BackendSession,
  deadline: number,
): Promise<Buffer | null> {
  const { address } = identity.client;
  if (isMaster) return host.accounts.refusal(target, loginNameOf(identity), address);
  const { refusal, candidates } = await host.accounts.judge(target, loginNameOf(identity), address);
  return refusal ?? refusalOfMaster(host, identity, candidates ?? [], deadline);
}

/** The client gets the server's own OK. Its status flags tell drivers, for example, how to escape strings. */
function welcome({ capabilities, last, sequence }: Greeted, server: BackendSession): Buffer {
  const ok = encodeTrackedOk(
    parseTrackedOk(server.connection.loginOk),
    hasCapability(capabilities, CAPABILITY.SESSION_TRACK),
  );
  return encodePackets(last === null ? [ok] : [last, ok], sequence & 0xff);
}
