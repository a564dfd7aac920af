import { mkdirSync, mkdtempDisposableSync, readFileSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { readApplyState, writeApplyState } from '../../../../node/process/apply-request.ts';
import { identify } from '../../../../observe/pids/processes.ts';

it('Only the supervisor that wrote the file is asked to apply, and only if it runs this installation.', () => {
  using dir = mkdtempDisposableSync(join(tmpdir(), 'phx-apply-'));
  mkdirSync(join(dir.path, 'run'));
  const self = identify(process.pid)!;
  expect(readApplyState(dir.path, self)).toBeNull();
  const state = { answered: 2, last: { restarted: 'mysqld' } } as const;
  writeApplyState(dir.path, state);
  expect(readApplyState(dir.path, self)).toEqual(state);
  // A container gives the supervisor of an older image the same pid.
  expect(readApplyState(dir.path, { ...self, startTicks: self.startTicks + 1 })).toBeNull();
  const file = join(dir.path, 'run', 'apply.json');
  writeFileSync(file, JSON.stringify({ ...JSON.parse(readFileSync(file, 'utf8')), program: 'before the upgrade' }));
  expect(readApplyState(dir.path, self)).toBeNull();
});
