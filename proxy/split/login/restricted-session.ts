/** Recognises a session in which the server refuses every statement for now, including those of the port. */
import { parseErr } from '../../../mysql/protocol/result.ts';
import { ServerRefused } from '../backend.ts';
import { LOGIN_ERROR } from './login-errors.ts';

/** Returns the restriction that made one of the port's statements fail, or '' if `error` has another cause. */
export function restrictionOf(error: unknown): string {
  const errno = error instanceof ServerRefused ? parseErr(error.err).errno : 0;
  if (errno === LOGIN_ERROR.MUST_CHANGE_PASSWORD) return 'the session began with an expired password';
  return errno === LOGIN_ERROR.USER_LIMIT_REACHED ? 'the account had used up its MAX_QUERIES_PER_HOUR' : '';
}
