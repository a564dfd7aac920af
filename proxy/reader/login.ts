// Finds the one server of a reader's session, and logs the reader in there.

import { reasonOf } from '../../base/errors.ts';
import { READER_ATTRIBUTE, SESSION_ATTRIBUTE } from '../../base/messages/proxy-session.ts';
import { CAPABILITY } from '../../mysql/protocol/capabilities.ts';
import { encodeEarlyError } from '../net/client-error.ts';
import type { HeaderSource } from '../net/proxy-header.ts';
import { LOGIN_ERROR, LoginRefused, portError } from '../split/accounts/login-errors.ts';
import { BackendSession } from '../split/connections/backend-session.ts';
import type { ClientChannel } from '../split/connections/client-channel.ts';
import { ServerConnection, ServerRefused } from '../split/connections/server-connection.ts';
import { RETRY_MS } from '../split/login/first-server.ts';
import type { Greeted } from '../split/login/greet.ts';
import { logInAtServer } from '../split/login/session-login.ts';
import type { Place, ReaderHost } from './host.ts';

/** A connection to a server, and the part that this server plays for the reader. */
export type Placed = Place & Readonly<{ server: BackendSession }>;

/**
 * Dials a server. Returns null if the client has left, and rejects with LoginRefused if none can be had in time.
 * `sequence` is that of the error, and 0 before the greeting.
 */
export async function dialServer(
  channel: ClientChannel,
  host: ReaderHost,
  client: HeaderSource,
  sequence: number,
): Promise<Placed | null> {
  const { clock, backend } = host.shared;
  const refusal = (errno: number, why: string): LoginRefused =>
    new LoginRefused(sequence === 0 ? encodeEarlyError(errno, why) : portError(errno, '08S01', why), sequence);
  const deadline = clock.now() + host.readWaitMs;
  const avoid = new Set<number>();
  let failure: string | null = null;
  while (!channel.ended) {
    const leftMs = deadline - clock.now();
    const place = host.place(client.address, avoid, leftMs <= 0);
    if (place.kind === 'place') {
      try {
        const connection = await ServerConnection.dialForClient(place.target, place.epoch, backend, client);
        return { ...place, server: new BackendSession(connection) };
      } catch (error) {
        failure = reasonOf(error);
        // The server is there and says no, for example "Too many connections". Waiting would only hide that.
        if (error instanceof ServerRefused && error.errno !== LOGIN_ERROR.SHUTDOWN) throw refusal(error.errno, failure);
        avoid.add(place.target.node);
        continue;
      }
    }
    const reason = failure ?? place.reason;
    if (place.isFinal) throw refusal(LOGIN_ERROR.SHUTDOWN, place.reason);
    if (leftMs <= 0) throw refusal(LOGIN_ERROR.SHUTDOWN, `no healthy replica within ${host.readWaitMs} ms: ${reason}`);
    const waited = host.wait(Math.min(leftMs, RETRY_MS));
    if (waited === null)
      throw refusal(LOGIN_ERROR.TOO_MANY_CONNECTIONS, `too many connections wait already: ${reason}`);
    await waited;
    if (clock.now() < deadline) avoid.clear();
  }
  return null;
}

/**
 * Logs in at `first`, or at the next server if that one goes away meanwhile. `welcome` holds the packets that end the
 * client's login. Returns null if the client has left, and rejects with LoginRefused.
 */
export async function logInReader(
  channel: ClientChannel,
  host: ReaderHost,
  greeted: Greeted,
  first: Placed,
): Promise<Readonly<{ placed: Placed; welcome: Buffer }> | null> {
  const { identity, database } = greeted;
  const { credentials, charset, client } = identity;
  // A promotion spares the sessions that have the attribute of the statement-aware port, and a reader could then write.
  const { [SESSION_ATTRIBUTE]: _, ...others } = identity.attributes;
  const ours = { [READER_ATTRIBUTE]: String(identity.sessionId) };
  const attributes = { ...ours, ...others, ...ours };
  let placed = first;
  const logIn = (server: BackendSession): Promise<Buffer | null> => {
    // The server takes one statement at a time, so no way of reading a text can hide a second one from the port.
    const withheld = placed.role === 'master as itself' ? 0 : CAPABILITY.MULTI_STATEMENTS;
    const capabilities = (identity.capabilities & ~withheld) >>> 0;
    return server.login({ credentials, capabilities, charset, attributes, database });
  };
  const nextServer = async (sequence: number): Promise<BackendSession | null> => {
    const next = await dialServer(channel, host, client, sequence);
    placed = next ?? placed;
    return next?.server ?? null;
  };
  const target = { identity, logIn, abandon: () => {}, nextServer };
  const welcome = await logInAtServer(channel, host.shared, target, greeted, first.server);
  return welcome === null ? null : { placed, welcome };
}
