import { expect, onTestFinished, test } from 'vitest';
import { withOrigins } from '../../../../agent/recovery/source-tail.ts';
import { switchOff } from '../../../../base/rules.ts';
import { TailComparison } from '../../../../binlogsvr/api/tail-compare.ts';
import { GtidSet } from '../../../../mysql/gtid/gtid-set.ts';
import { crcOf, UUID, World } from '../../binlogsvr/log-world.ts';

test("a standby's former master keeps only those transactions of the source that it has itself put into the log", async () => {
  const world = await World.start();
  await world.elect(1);
  for (let i = 0; i < 3; i += 1) await world.append(1);
  const inLog = (gno: number): number => crcOf(Buffer.alloc(100, gno));
  const binlog = [
    // It applied the first from the log as a candidate, and so has other bytes.
    { gtid: `${UUID}:1`, crc: 1, replicated: true },
    { gtid: `${UUID}:2`, crc: inLog(2), replicated: true },
    // It died before the third was acknowledged. The log has the next master's copy.
    { gtid: `${UUID}:3`, crc: 3, replicated: true },
  ];
  const kept = async (fromLog: GtidSet | null): Promise<number> => {
    const comparison = new TailComparison(world.at(1));
    for (const transaction of withOrigins(binlog, fromLog)) await world.done(comparison.next(transaction));
    return comparison.result.matching;
  };
  expect(await kept(GtidSet.parse(`${UUID}:1`))).toBe(2);
  expect(await kept(null)).toBe(3);
  onTestFinished(switchOff('source-tail-is-compared'));
  expect(await kept(GtidSet.parse(`${UUID}:1`))).toBe(3);
});
