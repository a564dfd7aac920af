import type { ServerDuplexStream } from '@grpc/grpc-js';
import { PhxError, reasonOf } from '../../base/errors.ts';
import type { Answer, Answered, Asked, Question } from '../../proto/request-stream.ts';

/** Questions of one stream that are not answered yet; beyond it the stream is not read. */
const QUESTIONS_MAX = 64;

type Answers = Readonly<{
  [What in keyof Asked]: (of: Asked[What], timeoutMs: number) => Promise<Answered[What]> | Answered[What];
}>;

/** Answers each question as soon as that is possible: a renewal that waits for a majority holds up no report. */
export function converse(call: ServerDuplexStream<Question, Answer>, answers: Answers): void {
  let open = true;
  let waiting = 0;
  const answer = async (question: Question): Promise<Partial<Answered>> => {
    const { report, renew, lease, timeoutMs } = question;
    if (report) return { report: await answers.report(report, timeoutMs) };
    if (renew) return { renew: await answers.renew(renew, timeoutMs) };
    if (lease) return { lease: await answers.lease(lease, timeoutMs) };
    throw new PhxError('UNAVAILABLE', 'a question this version does not know');
  };
  const tell = (more: Answer): void => {
    waiting -= 1;
    if (open) call.write(more);
    if (waiting < QUESTIONS_MAX) call.resume();
  };
  call.on('data', (question: Question) => {
    const { number } = question;
    waiting += 1;
    if (waiting >= QUESTIONS_MAX) call.pause();
    answer(question).then(
      (answered) => tell({ number, code: '', reason: '', ...answered }),
      (error: unknown) =>
        tell({ number, code: error instanceof PhxError ? error.code : 'UNAVAILABLE', reason: reasonOf(error) }),
    );
  });
  const close = (): void => {
    open = false;
  };
  call.on('cancelled', close);
  call.on('error', close);
  call.on('end', () => {
    close();
    call.end();
  });
}
