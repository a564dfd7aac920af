// Who may use which route of the HTTP port: the token checks, and the rule that tokens travel only over TLS.
import { createHash, timingSafeEqual } from 'node:crypto';
import { type HttpRequest, type HttpResponse, json } from './answer.ts';

/**
 * The tokens that open the page, /status, /events and the other private routes. There is none if
 * `[http] read_token_file` cannot be used, and then nobody is let in.
 */
export type ReadTokens = readonly string[];

/** Basic authentication makes a browser ask for the token, and send it with all later requests of the page. */
const CHALLENGE = 'Basic realm="PhxSQL: any user name, and the read token as the password", charset="UTF-8"';
const HOST_HEADER = /^(?:[\w.-]+|\[[\da-f:.]+\])(?::\d{1,5})?$/i;

/** The response to a request that may not read a private route, or null if it may. */
export function refuseRead(request: HttpRequest, tokens: ReadTokens): HttpResponse | null {
  if (request.shouldUseTls) return requireTls(request);
  if (tokens.length === 0) {
    const reason = 'This node cannot use its [http] read_token_file. Run `phxsql config check` on it to see why.';
    return json(503, { reason });
  }
  const given = bearerToken(request) ?? basicPassword(request);
  if (given !== null && tokens.some((token) => isSameToken(given, token))) return null;
  const reason =
    'The read token is missing or wrong. `phxsql account http show` prints it. Send it as ' +
    '"Authorization: Bearer TOKEN", or give it to your browser as the password, with any user name.';
  return json(401, { reason }, { 'www-authenticate': CHALLENGE });
}

/** Sends a browser that opens the page to https. It gets no challenge here, so it never sends a token unencrypted. */
export function requireTls({ path, host }: HttpRequest): HttpResponse {
  const reason = `${path} is served only over TLS. Use https:// on the same port.`;
  const canRedirect = path === '/' && host !== undefined && HOST_HEADER.test(host);
  return canRedirect ? json(307, { reason }, { location: `https://${host}/` }) : json(403, { reason });
}

export function bearerToken({ authorization = '' }: HttpRequest): string | null {
  return /^Bearer +(.+)$/i.exec(authorization)?.[1] ?? null;
}

function basicPassword({ authorization = '' }: HttpRequest): string | null {
  const encoded = /^Basic +(\S+)$/i.exec(authorization)?.[1] ?? '';
  return /:(.*)/.exec(Buffer.from(encoded, 'base64').toString())?.[1]?.trim() ?? null;
}

/** The time that this takes does not depend on how much of the token is right. */
export function isSameToken(given: string, token: string): boolean {
  const digest = (text: string): Buffer => createHash('sha256').update(text).digest();
  return timingSafeEqual(digest(given), digest(token));
}
