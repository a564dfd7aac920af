import { PhxError, reasonOf } from '../../base/errors.ts';
import { bearerToken, isSameToken, requireTls } from './access.ts';
import { type Answer, json, type Question } from './answer.ts';

export type SwitchoverAction = Readonly<{
  /** Null: nobody may change anything over HTTP. */
  token: string | null;
  /** `to` 0: the freshest slave. */
  handOver: (to: number) => Promise<Readonly<{ result: string }>>;
}>;

/** POST /switchover with `Authorization: Bearer TOKEN` and {"to": node}. No cookie is ever looked at, so no other site can ask for it. */
export async function switchoverAnswer(question: Question, { token, handOver }: SwitchoverAction): Promise<Answer> {
  if (token === null) return json(403, { reason: 'nothing is changed over HTTP: [http] token_file is not set' });
  if (question.shouldUseTls) return requireTls(question);
  if (!isSameToken(bearerToken(question) ?? '', token)) {
    return json(401, { reason: 'the token is missing or wrong' }, { 'www-authenticate': 'Bearer' });
  }
  const to = targetOf(question.body);
  if (to === null) return json(400, { reason: 'the body is {"to": N}, 0 for the freshest slave' });
  try {
    const outcome = await handOver(to);
    return json(outcome.result === 'done' ? 200 : 409, outcome);
  } catch (error) {
    if (!(error instanceof PhxError)) throw error;
    return json(503, { result: 'refused', reason: reasonOf(error) });
  }
}

function targetOf(body: string): number | null {
  try {
    const { to } = JSON.parse(body) as { to?: unknown };
    return typeof to === 'number' && Number.isInteger(to) && to >= 0 && to <= 255 ? to : null;
  } catch {
    return null;
  }
}
