import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { SkippedFile } from '../../../../agent/host/datadir/skipped-file.ts';
import { followSkips } from '../../../../agent/recovery/skips.ts';
import type { AgentContext } from '../../../../agent/shared/context.ts';
import { silentLogger } from '../../../../base/ports.ts';
import { switchOff } from '../../../../base/rules.ts';

const UUID = '3e11fa47-71ca-11e1-9e33-c80aa9429562';

/** Transaction 5 is skipped. Returns the node's file afterwards, or why the node has to be re-cloned. */
async function follow(executed: string, file?: string): Promise<string> {
  const dir = mkdtempSync(join(tmpdir(), 'phx-skips-'));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  const path = join(dir, 'phxsql_skipped_gtids');
  if (file !== undefined) writeFileSync(path, file);
  const context = {
    server: { skipped: new SkippedFile(path) },
    admin: { work: async () => [] },
    watch: { probeNow: async () => ({ gtidExecuted: `${UUID}:${executed}` }) },
    log: silentLogger,
  } as unknown as AgentContext;
  return await followSkips(context, `${UUID}:5`).then(
    () => readFileSync(path, 'utf8'),
    (error: Error) => error.message,
  );
}

test('a node that has not executed a skipped transaction notes that, and is trusted from then on', async () => {
  expect(await follow('1-4')).toBe(`${UUID}:5\n`);
  expect(await follow('1-9', `${UUID}:5\n`)).toBe(`${UUID}:5\n`);
});

test('a node that has the changes of a skipped transaction needs new data', async () => {
  expect(await follow('1-5')).toBe(`this node's data has the changes of ${UUID}:5, which the cluster has skipped`);
});

test('without skipped-changes-are-removed it would pass for equal to the others', async () => {
  onTestFinished(switchOff('skipped-changes-are-removed'));
  expect(await follow('1-5')).toBe(`${UUID}:5\n`);
});
