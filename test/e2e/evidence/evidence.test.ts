// Runs a failing test in a Vitest of its own, and looks at what it leaves behind.

import { globSync, mkdtempDisposableSync, readFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { runCommand } from '../../../base/system/run-command.ts';
import { processStatOf } from '../../support/process-stat.ts';
import { passedFiles, readResults } from '../../support/run/record.ts';
import { hasProgram } from '../../support/tier.ts';

const FILE = 'test/e2e/evidence/fails-on-purpose.ts';
const SCRIPT = `
  import { startVitest } from 'vitest/node';
  import { FileRecorder } from './test/support/run/file-recorder.ts';
  await startVitest('test', [], {
    config: false,
    watch: false,
    include: ['${FILE}'],
    setupFiles: ['test/support/run/own-time.ts', 'test/support/evidence/on-failure.ts'],
    reporters: ['default', new FileRecorder(process.argv[1], 'trial')],
    testTimeout: 200_000,
  });`;

test.runIf(hasProgram('eu-stack'))('a failed test keeps its evidence, and leaves no process running', async () => {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'phx-e2e-evidence-'));
  const record = join(folder.path, 'record');
  const env = { ...process.env, PHXSQL_TEST_EVIDENCE: folder.path };
  const argv = [process.execPath, '--input-type=module', '--eval', SCRIPT, record];
  const { code, stdout, stderr } = await runCommand(argv, { env, timeoutMs: 250_000 });
  const kept = (pattern: string): string =>
    readFileSync(globSync(`${folder.path}/**/${pattern}`)[0] ?? pattern, 'utf8');

  expect(code, stderr).toBe(1);
  const [, tid] = /\(TID (\d+)\) for \d+ s: User lock; DO GET_LOCK/.exec(stderr) ?? [];
  expect(tid, stderr).toBeDefined();
  expect(kept('*-sessions.txt')).toContain('"LOCK_STATUS":"PENDING"');
  expect(kept('*-stacks.txt').split(`TID ${tid}:`)[1]?.split('TID')[0]).toMatch(/MDL_context.*acquire_lock/);
  expect(kept('error.log')).toContain('ready for connections');

  const daemon = Number(/The daemon is (\d+)/.exec(stdout)?.[1]);
  expect(daemon).toBeGreaterThan(1);
  await expect.poll(() => processStatOf(daemon)?.isZombie ?? true).toBe(true);

  expect(readResults(record)).toMatchObject([{ stage: 'trial', file: FILE, passed: false }]);
  expect(readResults(record)[0]?.failures).toEqual([
    expect.stringMatching(/^it removes its server.*to be 'a failure'/),
  ]);
  expect(readResults(record)[0]?.processorMs).toBeGreaterThan(0);
  expect([...passedFiles(record, 'trial')]).toEqual([]);
});
