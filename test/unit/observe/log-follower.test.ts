// Tests the copying of a node's log files to one output.

import { appendFileSync, mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { systemClock } from '../../../base/system/system-clock.ts';
import { LogFollower } from '../../../observe/log-follower.ts';
import { HandClock } from '../../support/fakes/hand-clock.ts';

test("The follower writes each new line of every process once, and mysqld's as JSON too.", async () => {
  const dir = mkdtempSync(join(tmpdir(), 'phx-follower-'));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  mkdirSync(join(dir, 'log'));
  const log = (name: string, line: string): void => appendFileSync(join(dir, 'log', name), `${line}\n`);
  const ofAgent = (msg: string) => ({ level: 'info', time: '2027-01-31T10:00:00.000Z', component: 'agent', msg });
  log('agent.log', JSON.stringify(ofAgent('old')));
  let output = '';
  const clock = new HandClock();
  const follower = await LogFollower.start(dir, 2, clock, (text) => (output += text));
  log('agent.log', JSON.stringify(ofAgent('new')));
  await clock.pass(500);
  const msg = '2027-01-31T10:00:01.000000Z 0 [ERROR] [MY-010119] [Server] Aborting';
  log('mysqld.log', msg);
  await follower.close();
  expect(
    output
      .trim()
      .split('\n')
      .map((line) => JSON.parse(line)),
  ).toEqual([ofAgent('new'), { level: 'error', time: '2027-01-31T10:00:01.000Z', node: 2, component: 'mysqld', msg }]);
});

test('A follower that has found nothing new reads again as soon as a file changes.', async () => {
  const dir = mkdtempSync(join(tmpdir(), 'phx-follower-'));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  mkdirSync(join(dir, 'log'));
  // The beats come quickly while the time stands still, so only a reported change ends the rest.
  let beats = 0;
  const clock = new HandClock();
  clock.after = (_, fire) => {
    beats += 1;
    return systemClock.after(1, fire);
  };
  let output = '';
  const follower = await LogFollower.start(dir, 2, clock, (text) => (output += text));
  onTestFinished(() => follower.close());
  await expect.poll(() => beats, { timeout: 10_000 }).toBeGreaterThan(2);
  appendFileSync(join(dir, 'log', 'mysqld.log'), 'ready for connections\n');
  await expect.poll(() => output, { timeout: 10_000 }).toContain('ready for connections');
});
