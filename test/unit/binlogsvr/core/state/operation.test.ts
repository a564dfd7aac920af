/** The stored form of the turn of a planned operation. */
import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { instanceId } from '../../../../../base/brands.ts';
import { apply, initialState, stateFromJson, stateToJson } from '../../../../../binlogsvr/core/state/state-machine.ts';
import { decodeValue, encodeValue } from '../../../../../binlogsvr/core/state/value-codec.ts';

const fixture = (name: string) => readFileSync(new URL(`../../../../fixtures/log-version-4/${name}`, import.meta.url));
const TURN = { version: 1, id: 'c1', what: 'restart of node 2', by: 'root@db1', since: 1_760_000_000_000 };

test('A stored turn is read from the log and from a saved state, and a duplicate changes nothing.', () => {
  const value = decodeValue(fixture('set-operation.bin'));
  expect(Buffer.from(encodeValue(value))).toEqual(fixture('set-operation.bin'));
  const { state } = apply(initialState(), instanceId(1), value);
  expect(state).toMatchObject({ operation: TURN, logVersion: 4 });
  expect(stateFromJson(fixture('operation-state.txt').toString())).toEqual(state);
  expect(stateFromJson(stateToJson(state))).toEqual(state);
  expect(apply(state, instanceId(2), value)).toMatchObject({
    state: { operation: TURN },
    applied: { accepted: false },
  });
  expect(stateToJson(initialState())).not.toContain('operation');
});
