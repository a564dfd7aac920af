import { spawnSync } from 'node:child_process';
import { expect, test } from 'vitest';

const COMPONENT = new URL('../../../../node/main/component.ts', import.meta.url).href;

test.each([
  ['closes', 'async () => {}', 0, ''],
  ['hangs while it closes', '() => new Promise(() => {})', 1, 'the shutdown takes too long, so this process exits now'],
])('a component that gets SIGTERM and %s ends', (_, close, status, said) => {
  const program = `import { onStop } from '${COMPONENT}';
    setInterval(() => {}, 1e6);
    onStop(50, { warn: (message) => process.stdout.write(message) }, ${close});
    process.kill(process.pid, 'SIGTERM');`;
  const options = { encoding: 'utf8', timeout: 20_000, killSignal: 'SIGKILL' } as const;
  const ended = spawnSync(process.execPath, ['--input-type=module', '-e', program], options);
  expect([ended.status, ended.stdout]).toEqual([status, said]);
});
