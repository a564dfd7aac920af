import { status } from '@grpc/grpc-js';
import { expect, test } from 'vitest';
import type { LeaseReply } from '../../../proto/binlogsvr-types.ts';
import { type Answer, type Question, RequestStream } from '../../../proto/request-stream.ts';

/** A fake server that records the streams that were opened and what was written to each. */
function server() {
  const streams: { asked: Question[]; emit: (event: string, value?: unknown) => void }[] = [];
  const talk = new RequestStream('there:1', () => {
    const listeners = new Map<string, (value: never) => void>();
    const asked: Question[] = [];
    streams.push({ asked, emit: (event, value) => listeners.get(event)?.(value as never) });
    return {
      write: (question) => asked.push(question) > 0,
      cancel: () => {},
      on: (event: string, listener: (value: never) => void) => listeners.set(event, listener),
    };
  });
  return { talk, streams };
}

const lease = (remainingMs: number): LeaseReply => ({ node: 1, epoch: 1, remainingMs });
const answer = (question: Question | undefined, more: Partial<Answer>): Answer => ({
  number: question?.number ?? 0,
  code: '',
  reason: '',
  ...more,
});

test('answers and refusals reach their requests in any order', async () => {
  const { talk, streams } = server();
  const asked = [talk.ask('lease', {}, 1000), talk.ask('lease', {}, 1000), talk.ask('renew', { epoch: 3 }, 1000)];
  const settled = Promise.allSettled(asked);
  expect(streams).toHaveLength(1);
  const [{ asked: questions, emit }] = streams as [(typeof streams)[0]];
  expect(questions[2]).toMatchObject({ renew: { epoch: 3 }, timeoutMs: 1000 });
  emit('data', answer(questions[2], { code: 'WRONG_EPOCH', reason: 'over' }));
  emit('data', answer(questions[1], { lease: lease(2) }));
  emit('data', answer(questions[0], { lease: lease(1) }));
  expect(await settled).toMatchObject([
    { value: { remainingMs: 1 } },
    { value: { remainingMs: 2 } },
    { reason: { code: 'WRONG_EPOCH', message: 'renew at there:1: over' } },
  ]);
});

test('an unanswered request times out, and its late answer is given to no other request', async () => {
  const { talk, streams } = server();
  await expect(talk.ask('lease', {}, 10)).rejects.toMatchObject({ code: 'TIMEOUT' });
  const next = talk.ask('lease', {}, 1000);
  const [first, second] = streams[0]?.asked ?? [];
  streams[0]?.emit('data', answer(first, { lease: lease(1) }));
  streams[0]?.emit('data', answer(second, { lease: lease(2) }));
  expect(await next).toMatchObject({ remainingMs: 2 });
});

test('a broken stream fails the waiting requests, and the next request opens a new stream', async () => {
  const { talk, streams } = server();
  const lost = talk.ask('lease', {}, 1000);
  streams[0]?.emit('error', Object.assign(new Error('gone'), { code: status.UNAVAILABLE }));
  await expect(lost).rejects.toMatchObject({ code: 'UNAVAILABLE' });
  const next = talk.ask('lease', {}, 1000);
  streams[0]?.emit('end'); // This ends the old stream.
  streams[1]?.emit('data', answer(streams[1]?.asked[0], { lease: lease(5) }));
  expect(await next).toMatchObject({ remainingMs: 5 });
});

test('the error with which an older binlogsvr answers a sign of life asks for a whole report', async () => {
  const { talk, streams } = server();
  const opening = talk.ask('lease', {}, 1000);
  const [{ asked, emit }] = streams as [(typeof streams)[0]];
  let wanted = 0;
  talk.signOfLife('', () => wanted++);
  emit('data', answer(asked[0], { lease: lease(0) }));
  await opening;
  expect(wanted).toBe(0);
  emit('data', answer(asked[1], { code: 'UNAVAILABLE' }));
  expect(wanted).toBe(1);
});
