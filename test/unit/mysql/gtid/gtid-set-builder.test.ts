// Tests mysql/gtid/gtid-set-builder.ts.

import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { GNO_MAX } from '../../../../mysql/gtid/gtid.ts';
import { GtidSet } from '../../../../mysql/gtid/gtid-set.ts';
import { GtidSetBuilder } from '../../../../mysql/gtid/gtid-set-builder.ts';

const UUID = '3e11fa47-71ca-11e1-9e33-c80aa9429562';
const PREFIXES = [UUID, UUID.toUpperCase(), `${UUID}:tag`, '00000000-71ca-11e1-9e33-c80aa9429562'];

/** Runs of consecutive GTIDs, which overlap, touch and leave gaps. */
const gtids = fc
  .array(fc.tuple(fc.constantFrom(...PREFIXES), fc.integer({ min: 1, max: 30 }), fc.nat(6)), { maxLength: 10 })
  .map((runs) => runs.flatMap(([sid, first, length]) => Array.from({ length }, (_, i) => `${sid}:${first + i}`)));

test('it answers like a set to which the same GTIDs are added one by one', async () => {
  await fc.assert(
    fc.property(gtids, gtids, fc.integer({ min: 1, max: 20 }), (before, added, readEvery) => {
      const original = GtidSet.of(...before);
      const builder = new GtidSetBuilder(original);
      let expected = original;
      for (const [i, gtid] of added.entries()) {
        expect(builder.contains(gtid)).toBe(expected.contains(gtid));
        builder.add(gtid);
        expected = expected.add(gtid);
        if ((i + 1) % readEvery === 0) expect(builder.set.toString()).toBe(expected.toString());
      }
      expect(builder.set.toString()).toBe(expected.toString());
      expect(original.equals(GtidSet.of(...before))).toBe(true);
    }),
    { seed: 1, numRuns: 500 },
  );
});

test.each([
  [`${UUID}:7`, `${UUID}:08`],
  [`${UUID}:7`, ''],
  [`${UUID}:${GNO_MAX}`, `${UUID}:${GNO_MAX + 1}`],
])('after %s it still refuses %j', (valid, invalid) => {
  const builder = new GtidSetBuilder(GtidSet.EMPTY);
  builder.add(valid);
  expect(() => builder.contains(invalid)).toThrow(/parse gtid/);
  expect(() => builder.add(invalid)).toThrow(/parse gtid/);
  expect(builder.set.toString()).toBe(valid);
});
