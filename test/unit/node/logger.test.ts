import { execFileSync } from 'node:child_process';
import {
  closeSync,
  mkdirSync,
  mkdtempDisposableSync,
  mkdtempSync,
  openSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
  writeSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { expect, it } from 'vitest';
import { silentLogger } from '../../../base/ports.ts';
import { LOG_BYTES_MAX, openLog } from '../../../node/files.ts';
import { rotateLog, rotateLogs } from '../../../node/log-rotation.ts';
import { createLogger } from '../../../node/logger.ts';
import { findProgram } from '../../../node/process/launcher.ts';
import { HandClock } from '../../support/fakes/hand-clock.ts';
import { canRun } from '../../support/tier.ts';
import { until } from './process/fake/events.ts';

it('a full disk loses log lines, but never ends the process that writes them', () => {
  const full = openSync('/dev/full', 'w');
  try {
    const log = createLogger('test', 1, full);
    expect(() => {
      for (let i = 0; i < 1000; i += 1) log.error('a line that finds no room', { i, more: 'x'.repeat(200) });
    }).not.toThrow();
  } finally {
    closeSync(full);
  }
});

const logs = `import { createLogger } from ${JSON.stringify(new URL('../../../node/logger.ts', import.meta.url).href)};
createLogger('test', 1).warn('a word', { epoch: 7 });`;

it('the log is JSON when it goes to a file', () => {
  const text = execFileSync(process.execPath, ['--input-type=module', '-e', logs], { encoding: 'utf8' });
  expect(JSON.parse(text)).toMatchObject({ level: 'warn', node: 1, component: 'test', msg: 'a word', epoch: 7 });
});

it.runIf(canRun(findProgram('script') === null ? 'script is not installed' : null))(
  'the log is formatted for people when it goes to a terminal',
  () => {
    const file = join(mkdtempSync(join(tmpdir(), 'phx-tty-')), 'log.mjs');
    writeFileSync(file, logs);
    const terminal = ['-qec', `'${process.execPath}' '${file}'`, '/dev/null'];
    const text = execFileSync('script', terminal, { encoding: 'utf8', stdio: ['ignore', 'pipe', 'inherit'] });
    rmSync(dirname(file), { recursive: true });
    expect(text).toMatch(/WARN.*a word/);
    expect(text).not.toContain('"level"');
  },
);

it('a large log file is rotated while a process writes it, and no line is lost', async () => {
  using dir = mkdtempDisposableSync(join(tmpdir(), 'phx-log-'));
  const path = join(dir.path, 'agent.log');
  const written = openLog(path);
  const write = (from: number, to: number): void => {
    for (let i = from; i < to; i += 1) writeSync(written, `line ${i}\n`);
  };
  write(0, 1000);
  await rotateLog(path, 100_000);
  expect(readdirSync(dir.path)).toEqual(['agent.log']);
  const rotated = rotateLog(path, 5_000);
  write(1000, 1100);
  await rotated;
  write(1100, 1200);
  closeSync(written);
  expect(statSync(path).size).toBeLessThan(5_000);
  const all = [`${path}.1`, path].map((file) => readFileSync(file, 'utf8')).join('');
  expect(all).toBe(Array.from({ length: 1200 }, (_, i) => `line ${i}\n`).join(''));
});

it("LevelDB's own log file is emptied while LevelDB writes it, and again only when it has grown as much", async () => {
  using dir = mkdtempDisposableSync(join(tmpdir(), 'phx-log-'));
  const clock = new HandClock();
  const much = Buffer.alloc(LOG_BYTES_MAX + 1, 'x');
  const logOf = (database: string) => {
    mkdirSync(join(dir.path, database));
    const path = join(dir.path, database, 'LOG');
    const file = openSync(path, 'w'); // as LevelDB does: it does not append
    return {
      write: (bytes: Buffer) => writeSync(file, bytes),
      stats: () => statSync(path),
      close: () => closeSync(file),
    };
  };
  const [acceptor, state] = [logOf('acceptor'), logOf('state')];
  acceptor.write(much);
  rotateLogs(dir.path, clock, silentLogger, dir.path);
  await clock.pass(60_000);
  await until(() => acceptor.stats().size === 0);
  acceptor.write(Buffer.from('more'));
  state.write(much);
  // The next look is scheduled only when the last one has ended. It comes to this log after the other one.
  await expect.poll(() => clock.pass(60_000).then(() => state.stats().size), { timeout: 30_000 }).toBe(0);
  expect(acceptor.stats().size).toBe(much.length + 4);
  expect(acceptor.stats().blocks * 512).toBeLessThan(100_000);
  acceptor.close();
  state.close();
});
