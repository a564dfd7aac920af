import { mkdtempDisposableSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { silentLogger } from '../../../../base/ports.ts';
import { Child } from '../../../../node/process/child.ts';
import { INHERITED_SCHEDULING } from '../../../../node/process/cpu/batch-scheduling.ts';
import { Launcher } from '../../../../node/process/launcher.ts';
import { PROXY_PATIENCE } from '../../../../node/process/liveness.ts';
import { MysqldChild } from '../../../../node/process/mysqld-child.ts';
import { HandClock } from '../../../support/fakes/hand-clock.ts';
import { until } from './fake/events.ts';

/** No memory for a fork, so many times: Node throws that. */
class PoorLauncher extends Launcher {
  refusals = 0;
  override spawn(...args: Parameters<Launcher['spawn']>): ReturnType<Launcher['spawn']> {
    this.refusals -= 1;
    if (this.refusals >= 0) throw new Error('spawn ENOMEM');
    return super.spawn(...args);
  }
}

const command = { file: process.execPath, args: ['-e', 'setInterval(() => {}, 1e6)'] };

function arrange(logFile: string, refusals: number) {
  const dir = mkdtempDisposableSync(join(tmpdir(), 'phxsql-child-'));
  const launcher = new PoorLauncher(dir.path, silentLogger);
  launcher.refusals = refusals;
  const common = { launcher, clock: new HandClock(), log: silentLogger };
  return { ...common, common, logFile: join(dir.path, logFile), [Symbol.dispose]: () => dir.remove() };
}
/** Below what is no folder: it cannot be opened, as on a disk that went read-only. */
const NO_PLACE = '/dev/null/x.log';

it('a process that could not be started for lack of memory is started again, and the supervisor survives', async () => {
  using at = arrange('x.log', 2);
  const child = new Child({ ...at.common, name: 'x', command, logFile: at.logFile });
  child.start();
  expect([child.pid, child.starts]).toEqual([null, 0]);
  await at.clock.pass(0);
  expect(child.starts).toBe(0);
  await at.clock.pass(100);
  expect(child.starts).toBe(1);
  await child.kill();
});

it('a process whose log file cannot be opened runs without it', async () => {
  using at = arrange('', 0);
  const child = new Child({ ...at.common, name: 'x', command, logFile: NO_PLACE });
  child.start();
  expect(child.pid).not.toBeNull();
  await child.kill();
});

it('a mysqld that could not be started for lack of memory is reported as ended, and can be started again', async () => {
  using at = arrange('', 1);
  const told: unknown[] = [];
  const mysqld: MysqldChild = new MysqldChild({
    scheduled: INHERITED_SCHEDULING,
    ...at.common,
    changed: () => void told.push(mysqld.state()),
  });
  const request = { kind: 'startMysqld', ...command, cwd: '/', logFile: NO_PLACE } as const;
  mysqld.start(request);
  expect(told).toEqual([{ kind: 'mysqld', pid: null, startedAt: null, exit: { pid: 0, code: 127, signal: null } }]);
  mysqld.start(request);
  expect(told.at(-1)).toMatchObject({ pid: mysqld.pid, exit: null });
  expect(mysqld.pid).not.toBeNull();
  await mysqld.kill();
});

it('a process takes the liveness checks with other messages, and is killed within 7 s of freezing', async () => {
  using at = arrange('x.log', 0);
  const script = `process.on('message', (m) => {
    if (m.kind === "alive" || m.asksIfAlive) process.send({ kind: 'alive' });
    process.send({ got: m.kind });
  })`;
  const got: string[] = [];
  const logged: string[] = [];
  const child = new Child({
    ...at.common,
    name: 'x',
    command: { file: process.execPath, args: ['-e', script] },
    logFile: at.logFile,
    patience: PROXY_PATIENCE,
    log: { ...silentLogger, event: (_kind, what) => void logged.push(what) },
    events: { message: (message) => got.push((message as { got: string }).got) },
  });
  await using _end = { [Symbol.asyncDispose]: () => child.kill() };
  const second = async (): Promise<void> => {
    child.sendWithCheck({ kind: 'view' });
    await at.clock.pass(1000);
  };
  child.start();
  for (let i = 1; i <= 11; i += 1) {
    await second();
    child.send({ kind: `mark ${i}` });
    await until(() => got.includes(`mark ${i}`));
  }
  expect(got).not.toContain('alive');
  process.kill(child.pid as number, 'SIGSTOP');
  for (let i = 0; i < 5; i += 1) await second();
  expect(logged).toEqual([]);
  for (let i = 0; i < 2; i += 1) await second();
  expect(logged[0]).toBe('process does not answer: killed');
});
