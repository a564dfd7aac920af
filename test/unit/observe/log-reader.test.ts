import { appendFileSync, mkdirSync, mkdtempDisposableSync, utimesSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as fc from 'fast-check';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { lineText } from '../../../cli/commands/observe/logs.ts';
import { rotateLog } from '../../../node/log-rotation.ts';
import { readLogs } from '../../../observe/log-reader.ts';

let dir: ReturnType<typeof mkdtempDisposableSync>;
beforeEach(() => {
  dir = mkdtempDisposableSync(join(tmpdir(), 'phxsql-logs-'));
  mkdirSync(join(dir.path, 'log'));
});
afterEach(() => dir.remove());

const pathOf = (name: string): string => join(dir.path, 'log', name);
const ours = (second: number, msg: string): string =>
  `{"level":"info","time":"2026-01-01T00:00:0${second}.000Z","pid":1,"to":"a b","msg":"${msg}"}\n`;
const read = (more: object = {}) => readLogs(dir.path, { lines: 100, process: '', cursor: '', ...more });
const texts = async (more: object = {}) => (await read(more)).lines.map(({ text }) => text);

it('merges the files by time, and keeps the newest lines of the wanted process', async () => {
  appendFileSync(pathOf('proxy-1.log'), ours(1, 'one') + ours(4, 'four'));
  appendFileSync(
    pathOf('mysqld.log'),
    '2026-01-01T02:00:02.000000+02:00 0 two\nthree\n2026-01-01T00:00:05.0Z 0 \x1b[2J\n',
  );
  expect((await read()).lines.map((line) => lineText({ ...line, node: 2 }))).toEqual([
    '2026-01-01 00:00:01.000Z  node 2  proxy-1     info one to="a b"',
    '2026-01-01 00:00:02.000Z  node 2  mysqld      0 two',
    '2026-01-01 00:00:02.000Z  node 2  mysqld      three',
    '2026-01-01 00:00:04.000Z  node 2  proxy-1     info four to="a b"',
    '2026-01-01 00:00:05.000Z  node 2  mysqld      0 \ufffd[2J',
  ]);
  expect(await texts({ process: 'proxy', lines: 1 })).toEqual([ours(4, 'four').trim()]);
  expect(await texts({ lines: 0 })).toEqual([]);
  expect(await texts({ process: '../log/mysqld' })).toEqual([]);
});

it('dates the last output of a process by the time of its file', async () => {
  appendFileSync(pathOf('agent.log'), `${ours(1, 'old')}phxsql: cannot start\n`);
  utimesSync(pathOf('agent.log'), 2e9, 2e9);
  expect((await read()).lines.at(-1)).toEqual({ at: 2e12, process: 'agent', text: 'phxsql: cannot start' });
});

it('follows a file through a rotation without losing a line', async () => {
  appendFileSync(pathOf('agent.log'), 'a long first line\n');
  const { cursor } = await read();
  appendFileSync(pathOf('agent.log'), 'before\n');
  await rotateLog(pathOf('agent.log'), 1);
  appendFileSync(pathOf('agent.log'), 'after\n');
  expect(await texts({ cursor })).toEqual(['before', 'after']);
});

it('returns each line once and whole, however the writes are cut', async () => {
  const line = fc.string({ unit: 'grapheme', minLength: 1 }).map((text) => `x${text}`);
  let file = 0;
  const property = fc.asyncProperty(fc.array(line), fc.integer({ min: 5, max: 60 }), async (lines, step) => {
    const process = `p${file++}`;
    const bytes = Buffer.from(lines.map((each) => `${each}\n`).join(''));
    const seen: string[] = [];
    let { cursor } = await read({ process });
    for (let at = 0; at < bytes.length; at += step) {
      appendFileSync(pathOf(`${process}.log`), bytes.subarray(at, at + step));
      const page = await read({ process, cursor });
      seen.push(...page.lines.map(({ text }) => text));
      cursor = page.cursor;
    }
    expect(seen).toEqual(lines);
  });
  await fc.assert(property, { seed: 1, numRuns: 15 });
});
