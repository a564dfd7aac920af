/**
 * Applies REQUIRE SSL and require_secure_transport to the client's own connection.
 *
 * A server judges these rules on the port's connection to it. That gives the right result when both connections are
 * alike, so the port uses TLS towards the server whenever the client does. It also uses TLS towards a server on another
 * host when the client does not. In that one case the port has to apply the rules itself.
 */
import { ruleHolds } from '../../../base/rules.ts';
import { encodeErr } from '../../../mysql/protocol/result.ts';
import type { AccountLookup } from '../accounts/account-lookup.ts';
import { accessDenied } from '../accounts/address-rule.ts';
import { LOGIN_ERROR, portError } from '../accounts/login-errors.ts';
import type { BackendSession } from '../connections/backend-session.ts';
import { type Credentials, ServerRefused } from '../connections/server-connection.ts';

type Requirement = 'none' | 'account' | 'server' | 'unknown';

/** The clause as SHOW CREATE USER prints it. It comes before the account's comment, which may hold any text. */
const REQUIRE_CLAUSE = / REQUIRE (?:(NONE|SSL|X509) PASSWORD EXPIRE|(?:SUBJECT|ISSUER|CIPHER) ')/;

/**
 * Call it before the login, and call the function that it returns once `server` has accepted that. The function returns
 * the ERR that MySQL would have given the client's connection, or null.
 */
export function watchTlsRequirement(
  server: BackendSession,
  credentials: Credentials,
  clientAddress: string,
  accounts: AccountLookup,
): () => Promise<Buffer | null> {
  let refusal: Promise<Buffer | null> | null = null;
  const check = (): Promise<Buffer | null> => (refusal ??= tlsRefusal(server, credentials, clientAddress, accounts));
  // Nobody asks for the result if the rest of the login fails.
  server.onAccepted = () => void check().catch(() => {});
  return check;
}

async function tlsRefusal(
  server: BackendSession,
  credentials: Credentials,
  clientAddress: string,
  accounts: AccountLookup,
): Promise<Buffer | null> {
  if (credentials.overTls === true || !server.connection.secure || !ruleHolds('tls-is-required-of-the-client'))
    return null;
  let requirement = await askSession(server);
  if (requirement === 'unknown') {
    const account = await accounts.find(server.target, credentials.user, clientAddress);
    if (typeof account === 'object') {
      requirement = account.requires !== 'nothing' ? 'account' : account.serverRequiresTls ? 'server' : 'none';
    }
  }
  switch (requirement) {
    case 'none':
      return null;
    case 'account':
      return accessDenied({ user: credentials.user, hasPassword: credentials.password.length > 0 }, clientAddress);
    case 'server': {
      const message = 'Connections using insecure transport are prohibited while --require_secure_transport=ON.';
      return encodeErr({ errno: LOGIN_ERROR.INSECURE_TRANSPORT, sqlState: 'HY000', message });
    }
    case 'unknown': {
      const message = 'cannot find out whether this account requires TLS: connect with TLS, or use the read-write port';
      return portError(LOGIN_ERROR.INSECURE_TRANSPORT, 'HY000', message);
    }
  }
}

/** Every account may see its own definition, unless its password has expired or it has used up its queries. */
async function askSession(server: BackendSession): Promise<Requirement> {
  const [definition, serverRequiresTls] = await Promise.all([
    firstValue(server, 'SHOW CREATE USER CURRENT_USER()'),
    firstValue(server, 'SELECT @@require_secure_transport LIMIT 1'),
  ]);
  const clause = REQUIRE_CLAUSE.exec(definition ?? '');
  if (clause === null) return 'unknown';
  if (clause[1] !== 'NONE') return 'account';
  if (serverRequiresTls === null) return 'unknown';
  return serverRequiresTls === '0' ? 'none' : 'server';
}

/** Returns null if the server refuses the query but keeps the session. */
async function firstValue(server: BackendSession, sql: string): Promise<string | null> {
  try {
    return (await server.query(sql)).rows[0]?.[0] ?? '';
  } catch (error) {
    if (error instanceof ServerRefused && !error.endsSession) return null;
    throw error;
  }
}
