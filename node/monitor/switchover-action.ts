import { PhxError, reasonOf } from '../../base/errors.ts';
import { sentence } from '../../base/wording.ts';
import { plainWords } from '../status/plain-words.ts';
import { bearerToken, isSameToken, requireTls } from './access.ts';
import { type Answer, json, type Question } from './answer.ts';

export type SwitchoverAction = Readonly<{
  /** Null: nobody may change anything over HTTP. */
  token: string | null;
  /** `to` 0: the freshest slave. */
  handOver: (to: number) => Promise<Readonly<{ result: string; reason?: string }>>;
}>;

/** POST /switchover with `Authorization: Bearer TOKEN` and {"to": node}. No cookie is ever looked at, so no other site can ask for it. */
export async function switchoverAnswer(question: Question, { token, handOver }: SwitchoverAction): Promise<Answer> {
  if (token === null) return json(403, { reason: 'Switchover over HTTP is off. Set [http] token_file to turn it on.' });
  if (question.shouldUseTls) return requireTls(question);
  if (!isSameToken(bearerToken(question) ?? '', token)) {
    return json(401, { reason: 'The switchover token is missing or wrong.' }, { 'www-authenticate': 'Bearer' });
  }
  const to = targetOf(question.body);
  if (to === null) return json(400, { reason: 'The body must be {"to": N}, with 0 for the most up-to-date replica.' });
  try {
    const outcome = await handOver(to);
    return json(outcome.result === 'done' ? 200 : 409, withText(outcome));
  } catch (error) {
    if (!(error instanceof PhxError)) throw error;
    return json(503, withText({ result: 'refused', reason: reasonOf(error) }));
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
