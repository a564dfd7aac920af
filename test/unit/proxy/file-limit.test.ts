import { spawn } from 'node:child_process';
import { on } from 'node:events';
import { expect, test } from 'vitest';
import { judgeIncidents } from '../../../cli/commands/doctor/incidents.ts';
import { Client, FakeBackend } from './fakes.ts';

const source = (path: string): string => JSON.stringify(import.meta.resolve(`../../../${path}`));

test('a proxy that runs out of file descriptors tells its clients and doctor why', async () => {
  await using backend = await FakeBackend.start();
  const script = `
    import { silentLogger } from ${source('base/ports.ts')};
    import { TestWorker } from ${source('test/unit/proxy/fakes.ts')};
    import { execFileSync } from 'node:child_process';
    execFileSync('prlimit', ['--nofile=80', '--pid=' + process.pid]);
    const event = (kind, what, facts) => process.send({ kind, what, facts, at: 0 });
    const proxy = await TestWorker.start({}, { log: { ...silentLogger, event } });
    proxy.master(1, ${backend.port}, 1);
    process.send(proxy.worker.ports.rw);`;
  using child = spawn(process.execPath, ['--input-type=module', '--eval', script], { stdio: [0, 1, 2, 'ipc'] });
  const messages = on(child, 'message', { close: ['exit'] });
  const [port] = (await messages.next()).value!;
  using clients = new DisposableStack();
  let last = clients.use(new Client(port));
  while ((await last.read(5))[4] !== 0xff) last = clients.use(new Client(port));
  await last.end();
  expect(last.error).toMatchObject({ errno: 1040, text: expect.stringContaining('may open only 80 files') });
  const [event] = (await messages.next()).value!;
  expect(judgeIncidents(1, [event], '')).toMatchObject([
    { level: 'ok', check: 'crashes' },
    { level: 'warning', check: 'open files', what: expect.stringContaining('only 80 files') },
  ]);
});
