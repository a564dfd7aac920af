// Tests the log value that stores the wanted number of voters.

import { readFileSync } from 'node:fs';
import { describe, expect, test } from 'vitest';
import { instanceId, nodeId } from '../../../../../base/brands.ts';
import { apply, initialState, stateFromJson, stateToJson } from '../../../../../binlogsvr/core/state/state-machine.ts';
import { decodeValue, encodeValue } from '../../../../../binlogsvr/core/state/value-codec.ts';

const fixture = (name: string): Buffer =>
  readFileSync(new URL(`../../../../fixtures/log-version-3/${name}`, import.meta.url));
const members = [{ node: nodeId(1), storeId: 's1' }];
const before = apply(initialState(), instanceId(1), { kind: 'baseline', node: nodeId(1), gtidSet: '', members }).state;

describe('the wanted number of voters', () => {
  test('has a stored form that does not change, and a duplicate of its value changes nothing', () => {
    const value = decodeValue(fixture('set-wanted-voters.bin'));
    expect(Buffer.from(encodeValue(value))).toEqual(fixture('set-wanted-voters.bin'));
    const { state } = apply(before, instanceId(2), value);
    expect(stateToJson(state)).toBe(fixture('wanted-voters-state.txt').toString());
    expect(stateFromJson(stateToJson(state))).toMatchObject({ wantedVoters: 5, logVersion: 3, members });
    expect(apply(state, instanceId(3), value).applied).toMatchObject({ accepted: false, code: 'NOT_SUCCESSOR' });
  });

  test('is left out of the saved state until it is set, so that older builds read that state', () => {
    expect(stateToJson(before)).not.toContain('wantedVoters');
  });

  test.each([0, 10])('cannot be %i', (voters) => {
    const { applied } = apply(before, instanceId(2), {
      kind: 'setWantedVoters',
      voters,
      configVersion: before.configVersion,
    });
    expect(applied).toMatchObject({ accepted: false, code: 'MEMBER_REFUSED' });
  });
});
