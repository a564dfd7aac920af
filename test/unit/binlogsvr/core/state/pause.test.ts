/** The stored form of the pause of automatic failover. */
import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { instanceId } from '../../../../../base/brands.ts';
import { pauseAt } from '../../../../../binlogsvr/core/state/pause.ts';
import { apply, initialState, stateFromJson } from '../../../../../binlogsvr/core/state/state-machine.ts';
import { decodeValue, encodeValue } from '../../../../../binlogsvr/core/state/value-codec.ts';

const fixture = (name: string) => readFileSync(new URL(`../../../../fixtures/log-version-3/${name}`, import.meta.url));
const PAUSE = { since: 1_760_000_000_000, until: 1_760_007_200_000, by: 'root@db1' };

test('A stored pause is read from the log and from a saved state, and ends at its time.', () => {
  const value = decodeValue(fixture('set-pause.bin'));
  expect(Buffer.from(encodeValue(value))).toEqual(fixture('set-pause.bin'));
  const { state } = apply(initialState(), instanceId(1), value);
  for (const each of [state, stateFromJson(fixture('paused-state.txt').toString())]) {
    expect(pauseAt(each, PAUSE.until - 1)).toEqual(PAUSE);
    expect(pauseAt(each, PAUSE.until)).toBeNull();
  }
});
