import { expect, test, vi } from 'vitest';
import { GtidSet } from '../../../mysql/gtid/gtid-set.ts';
import { type AppendResult, appendStoreOf } from '../../../sync/append-store.ts';

const ACCEPTED: AppendResult = { accepted: true, code: null, reason: '' };
const SLOTS = 3;
const nextTurn = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));

/** Returns a store whose log is open in epoch 2, and decides a proposal only when the test says so. */
function storeWith(file: Readonly<{ epoch: number; name: string }> | null) {
  const proposals: (PromiseWithResolvers<AppendResult> & { value: unknown })[] = [];
  const log = {
    state: { epoch: 2, open: true, appendSeq: 5, gtidSet: GtidSet.EMPTY, file },
    roundTripMs: 8,
    majorityTripMs: 4,
    inFlightMax: SLOTS,
    lead: vi.fn(async () => {}),
    propose: (value: unknown) => {
      const answer = Promise.withResolvers<AppendResult>();
      proposals.push({ ...answer, value });
      return answer.promise;
    },
  };
  return { log, proposals, store: appendStoreOf(log) };
}

const isPending = (promise: Promise<unknown>): Promise<boolean> =>
  Promise.race([promise.then(() => false), nextTurn().then(() => true)]);

test.each([{ epoch: 1 }, { epoch: 3 }, { open: false }])(
  'No stream may start in epoch 2 if the log has %o, before or after this node has begun to lead.',
  async (change) => {
    const before = storeWith(null);
    Object.assign(before.log.state, change);
    await expect(before.store.awaitOlderAppends(2)).rejects.toMatchObject({ code: 'WRONG_EPOCH' });
    expect(before.log.lead).not.toHaveBeenCalled();

    const after = storeWith(null);
    after.log.lead.mockImplementation(async () => void Object.assign(after.log.state, change));
    await expect(after.store.awaitOlderAppends(2)).rejects.toMatchObject({ code: 'WRONG_EPOCH' });
  },
);

test('The state is read only after every earlier append has an outcome, and none is remembered beyond that.', async () => {
  const { log, proposals, store } = storeWith(null);
  const appends = Promise.allSettled([store.append(2, 5, []), store.append(2, 6, [])]);
  const state = store.awaitOlderAppends(2);
  proposals[1]!.reject(new Error('the outcome is unknown'));
  expect(await isPending(state)).toBe(true);
  log.state.appendSeq = 6;
  proposals[0]!.resolve(ACCEPTED);
  expect(await state).toEqual({ appendSeq: 6, gtidSet: GtidSet.EMPTY, file: null });
  expect((await appends).map(({ status }) => status)).toEqual(['fulfilled', 'rejected']);

  const waits = proposals.map(({ promise }) => vi.spyOn(promise, 'then'));
  await store.awaitOlderAppends(2);
  for (const wait of waits) expect(wait).not.toHaveBeenCalled();
});

test('An append is proposed as it was given, and gets the verdict of the log.', async () => {
  const { proposals, store } = storeWith(null);
  const items = [{ kind: 'file', name: 'binlog.000001', formatDescription: Buffer.alloc(1), tellsXa: true }] as const;
  const result = store.append(2, 5, items);
  expect(proposals.map(({ value }) => value)).toEqual([{ kind: 'append', epoch: 2, follows: 5, items }]);
  const refusal = { accepted: false, code: 'WRONG_EPOCH', reason: 'the epoch has ended' } as const;
  proposals[0]!.resolve(refusal);
  expect(await result).toEqual({ ...refusal, roundTripMs: 8, majorityTripMs: 4 });
});

test('A process that inherits an epoch fills all slots before its first stream, even if it must try again.', async () => {
  const { proposals, store } = storeWith({ epoch: 2, name: 'binlog.000001' });
  const failed = store.awaitOlderAppends(2);
  await nextTurn();
  proposals.splice(0)[0]!.reject(new Error('there is no majority'));
  await expect(failed).rejects.toThrow('no majority');

  const state = store.awaitOlderAppends(2);
  await nextTurn();
  expect(proposals.map(({ value }) => value)).toEqual(Array(SLOTS).fill({ kind: 'noop' }));
  for (const { resolve } of proposals.splice(0)) {
    expect(await isPending(state)).toBe(true);
    resolve(ACCEPTED);
  }
  await state;
  expect(await isPending(store.awaitOlderAppends(2))).toBe(false);
});

test('A process that begins its epoch has no slots to fill.', async () => {
  const { store } = storeWith({ epoch: 1, name: 'binlog.000001' });
  expect(await isPending(store.awaitOlderAppends(2))).toBe(false);
});
