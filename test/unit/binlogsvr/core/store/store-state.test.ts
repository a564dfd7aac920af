import { describe, expect, it, onTestFinished } from 'vitest';
import { instanceId } from '../../../../../base/brands.ts';
import { silentLogger } from '../../../../../base/ports.ts';
import { openDatabase } from '../../../../../binlogsvr/core/store/store-database.ts';
import { StateDatabase } from '../../../../../binlogsvr/core/store/store-state.ts';
import { DAMAGE_FOUND, DISK_FAILS, outcomeOf, scratch, spyOnDatabases } from './store-spies.ts';

const stateAt = (index: number) => ({ appliedIndex: instanceId(index), json: `state ${index}` });
const sampleAt = (index: number) => ({ instance: instanceId(index), json: `sample ${index}`, wallMs: index });
const HINT = { seq: 7, position: 700 };
const NO_HINT = { seq: 0, position: 0 };

async function opened(path: string, storeId = 'one'): Promise<StateDatabase> {
  const state = await StateDatabase.open(path, storeId, silentLogger);
  onTestFinished(() => state.close());
  return state;
}

/** Makes a closed database with a state, two samples and a hint. */
async function saved(): Promise<string> {
  const path = await scratch();
  const state = await opened(path);
  await state.save(stateAt(30), [sampleAt(9), sampleAt(26)], HINT);
  await state.close();
  return path;
}

const contentsOf = (state: StateDatabase): Promise<unknown[]> =>
  Promise.all([state.applied(), state.durableHint(), state.sampleAtOrBelow(instanceId(30))]);

describe('StateDatabase', () => {
  it.each([
    ['one', [stateAt(30), HINT, sampleAt(26)]],
    ['another', [null, NO_HINT, null]],
  ])('gives what store one has saved to no other store: %s', async (storeId, contents) => {
    expect(await contentsOf(await opened(await saved(), storeId))).toEqual(contents);
  });

  it.each([
    ['o', [null, NO_HINT, null]],
    ['a', [null, HINT, sampleAt(26)]],
    ['d', [stateAt(30), NO_HINT, sampleAt(26)]],
    ['s000000000000001a', [stateAt(30), HINT, sampleAt(9)]],
  ])('does not use a damaged value under the key %s', async (key, contents) => {
    const path = await saved();
    const db = await openDatabase(path, false);
    const value = Buffer.from((await db.get(Buffer.from(key))) as Uint8Array);
    await db.put(Buffer.from(key), value.fill(0, 0, 4));
    await db.close();
    expect(await contentsOf(await opened(path))).toEqual(contents);
  });

  it('has no state where LevelDB finds damage', async () => {
    const state = await opened(await saved());
    spyOnDatabases('get').mockRejectedValue(DAMAGE_FOUND);
    expect([await state.applied(), await state.durableHint()]).toEqual([null, NO_HINT]);
  });

  it('is not rebuilt while it is in use, and is not used if it cannot name its owner', async () => {
    const path = await saved();
    const state = await opened(path);
    expect(await outcomeOf(opened(path))).toBe('DIR_IN_USE');
    await state.close();
    expect(await (await opened(path)).applied()).toEqual(stateAt(30));
    spyOnDatabases('put').mockRejectedValue(DISK_FAILS);
    expect(await outcomeOf(opened(await scratch()))).toBe('STORE_IO');
  });

  it('writes the first hint at once and the newest one when it closes, but not one for each append', async () => {
    const path = await scratch();
    const state = await opened(path);
    const put = spyOnDatabases('put');
    for (let seq = 1; seq <= 7; seq += 1) state.noteDurable(seq, 100 * seq);
    await state.close();
    expect(put.mock.calls.map(([, value]) => /"seq":(\d+)/.exec(`${value}`)?.[1])).toEqual(['1', '7']);
    expect(await (await opened(path)).durableHint()).toEqual(HINT);
  });

  it('saves one state after the other, also after a failure', async () => {
    const state = await opened(await scratch());
    const first = Promise.withResolvers<void>();
    const batch = spyOnDatabases('batch').mockReturnValueOnce(first.promise);
    const saves = [1, 2].map((index) => outcomeOf(state.save(stateAt(index), [], HINT)));
    await state.applied();
    const begun = batch.mock.calls.length;
    first.reject(DISK_FAILS);
    expect([begun, await Promise.all(saves), await state.applied()]).toEqual([1, ['LEVEL_IO_ERROR', 'ok'], stateAt(2)]);
  });
});
