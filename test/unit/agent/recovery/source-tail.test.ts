import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { crc32c } from '@node-rs/crc32';
import { expect, onTestFinished, test } from 'vitest';
import { localStandby } from '../../../../agent/host/standby/local-standby.ts';
import { withOrigins } from '../../../../agent/recovery/source-tail.ts';
import { switchOff } from '../../../../base/rules.ts';
import { TailComparison } from '../../../../binlogsvr/api/tail-compare.ts';
import { crcOf, UUID, World } from '../../binlogsvr/log-world.ts';

test("a standby's former master keeps only those transactions of the source that it has itself put into the log", async () => {
  const world = await World.start();
  await world.elect(1);
  for (let i = 0; i < 3; i += 1) await world.append(1);
  const inLog = (gno: number) => ({
    gtid: `${UUID}:${gno}`,
    crc: crcOf(Buffer.alloc(100, gno)),
    content: crc32c(Buffer.alloc(100, gno)),
    replicated: true,
  });
  const binlog = [
    // It applied the first from the log as a candidate, and so has other bytes.
    { ...inLog(1), crc: 1, content: 1 },
    inLog(2),
    // It died before the third was acknowledged. The log has the next master's copy, whose events have the same sizes.
    { ...inLog(3), content: 3 },
  ];
  const kept = async (): Promise<number> => {
    const comparison = new TailComparison(world.at(1));
    for (const each of withOrigins(binlog, await host.fromLog())) await world.done(comparison.next(each));
    return comparison.result.matching;
  };
  const datadir = mkdtempSync(join(tmpdir(), 'phxsql-source-tail-'));
  onTestFinished(() => rmSync(datadir, { recursive: true }));
  const fromLog = join(datadir, 'phxsql_gtids_from_log');
  const host = localStandby({ datadir, fromLog } as never, {} as never);

  expect(await kept()).toBe(3);
  // Release 0.4.0 wrote this, and kept it after a demotion. So the third may have come from the log.
  writeFileSync(fromLog, `${UUID}:1\n`);
  expect(await kept()).toBe(3);
  await host.noteFromLog(`${UUID}:1`);
  expect(await kept()).toBe(2);
  onTestFinished(switchOff('source-tail-is-compared'));
  expect(await kept()).toBe(3);
});
