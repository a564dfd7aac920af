import { expect, test } from 'vitest';
import { epochOf, instanceId, nodeId } from '../../../../../base/brands.ts';
import { encodeValue } from '../../../../../binlogsvr/core/state/value-codec.ts';
import { peekLeaseKey } from '../../../../../binlogsvr/core/state/value-peek.ts';
import type { LogValue } from '../../../../../binlogsvr/core/state/values.ts';
import { appendOf } from '../../log-world.ts';

test('lease values are recognised, bulk and others are not', () => {
  const values: [LogValue, unknown][] = [
    [
      { kind: 'elect', node: nodeId(1), basedOnEpoch: epochOf(4), executedUpTo: instanceId(3) },
      { epoch: 5, renewal: 0, incarnation: 0 },
    ],
    [
      { kind: 'renew', epoch: epochOf(4), renewal: 9, incarnation: 2 ** 31 },
      { epoch: 4, renewal: 9, incarnation: 2 ** 31 },
    ],
    [
      { kind: 'transfer', epoch: epochOf(4), to: nodeId(2), executedUpTo: instanceId(3) },
      { epoch: 5, renewal: 0, incarnation: 0 },
    ],
    [{ kind: 'noop' }, null],
    [{ kind: 'fence', epoch: epochOf(4), basedOnRenewal: 1, by: nodeId(1), release: true }, null],
    [appendOf(epochOf(4), 0, 1), null],
  ];
  for (const [value, key] of values) expect(peekLeaseKey(encodeValue(value))).toEqual(key);
});
