import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { expect, onTestFinished, test } from 'vitest';

const COMPONENT = `
  import { once } from 'node:events';
  import { answerSupervisor } from '${new URL('../../../../node/main/component.ts', import.meta.url)}';
  answerSupervisor('binlogsvr');
  await once(process, 'message');
  process.on('message', (message) => process.send(message));
`;

test('a listener that a component adds late gets the pids that an earlier listener has taken', async () => {
  const child = spawn(process.execPath, ['--input-type=module', '--eval', COMPONENT], {
    stdio: ['ignore', 'inherit', 'inherit', 'ipc'],
  });
  onTestFinished(() => void child.kill());
  const pids = { kind: 'pids', pids: { mysqld: 7 } };
  child.send(pids);
  expect((await once(child, 'message'))[0]).toEqual(pids);
});
