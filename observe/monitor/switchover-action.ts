import { PhxError, reasonOf } from '../../base/errors.ts';
import { sentence } from '../../base/text/wording.ts';
import { plainWords } from '../status/plain-words.ts';
import { bearerToken, isSameToken, requireTls } from './access.ts';
import { type HttpRequest, type HttpResponse, json } from './answer.ts';

// This file handles a switchover request on the HTTP port.

export type SwitchoverAction = Readonly<{
  /** Null turns switchover over HTTP off. */
  token: string | null;
  /** Performs the switchover. `to` is 0 for the most up-to-date replica, and `address` is the client's. */
  switchOver: (to: number, address: string) => Promise<Readonly<{ result: string; reason?: string }>>;
}>;

/**
 * Answers POST /switchover, with `Authorization: Bearer TOKEN` and the body {"to": NODE}. Cookies and Basic
 * credentials, which a browser sends by itself, are ignored, so no other site can trigger a switchover.
 */
export async function switchoverAnswer(
  request: HttpRequest,
  { token, switchOver }: SwitchoverAction,
): Promise<HttpResponse> {
  if (token === null) return json(403, { reason: 'Switchover over HTTP is off. Set [http] token_file to turn it on.' });
  if (request.shouldUseTls) return requireTls(request);
  if (!isSameToken(bearerToken(request) ?? '', token)) {
    return json(401, { reason: 'The switchover token is missing or wrong.' }, { 'www-authenticate': 'Bearer' });
  }
  const to = targetOf(request.body);
  if (to === null) return json(400, { reason: 'The body must be {"to": N}, with 0 for the most up-to-date replica.' });
  try {
    const outcome = await switchOver(to, request.address ?? '');
    return json(outcome.result === 'done' ? 200 : 409, withText(outcome));
  } catch (error) {
    if (!(error instanceof PhxError)) throw error;
    return json(error.code === 'BUSY' ? 409 : 503, withText({ result: 'refused', reason: reasonOf(error) }));
  }
}

/** Adds `text`, the reason as the status page shows it. */
const withText = (outcome: Readonly<{ result: string; reason?: string }>): object => ({
  ...outcome,
  text: outcome.reason ? sentence(plainWords(outcome.reason)) : '',
});

function targetOf(body: string): number | null {
  try {
    const { to } = JSON.parse(body) as { to?: unknown };
    return typeof to === 'number' && Number.isInteger(to) && to >= 0 && to <= 255 ? to : null;
  } catch {
    return null;
  }
}
