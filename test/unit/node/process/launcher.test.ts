import { once } from 'node:events';
import { mkdtempDisposableSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { lacksDeathSignal } from '../../../../base/system/run-command.ts';
import { Launcher } from '../../../../node/process/launcher.ts';

test('a setpriv without --pdeathsig gets a warning, and the command still runs', async () => {
  using dir = mkdtempDisposableSync(join(tmpdir(), 'phx-launcher-'));
  const setpriv = join(dir.path, 'setpriv');
  writeFileSync(setpriv, '#!/bin/sh\n[ "$1" = --help ] && echo " --no-new-privs"\n', { mode: 0o755 });
  const warnings: string[] = [];
  const launcher = new Launcher(dir.path, { warn: (text: string) => warnings.push(text) } as never, setpriv);
  const [status] = await once(launcher.spawn({ file: 'sh', args: ['-c', 'exit 7'] }, 'ignore'), 'exit');
  expect([status, warnings]).toEqual([7, [expect.stringContaining('2.33')]]);
  expect(lacksDeathSignal('setpriv')).toBe(false);
});

test('an unprivileged command cannot gain the capabilities of its file', async () => {
  const launcher = new Launcher(tmpdir(), { warn: () => {} } as never);
  const command = { file: 'grep', args: ['-q', '^NoNewPrivs:.1', '/proc/self/status'], isUnprivileged: true };
  expect(await once(launcher.spawn(command, 'ignore'), 'exit')).toEqual([0, null]);
});
