import { expect, it } from 'vitest';
import { FailedLogins } from '../../../base/failed-logins.ts';
import { type Logger, silentLogger } from '../../../base/ports.ts';
import { HandClock } from '../../support/fakes/hand-clock.ts';

it('limits the lines of each address and of all, and says how many it has left out', async () => {
  const clock = new HandClock();
  const lines: unknown[] = [];
  const log: Logger = { ...silentLogger, warn: (_, fields) => void lines.push(fields?.['address'] ?? fields) };
  const failed = new FailedLogins(clock);
  const fail = (address: string): void => failed.note(log, { address, reason: 'Access denied' });
  for (let i = 0; i < 100; i += 1) fail('192.0.2.1');
  for (let i = 0; i < 200; i += 1) fail(`198.51.100.${i}`);
  expect(lines.filter((line) => line === '192.0.2.1')).toHaveLength(20);
  expect(lines).toHaveLength(200);
  await clock.pass(10_000);
  fail('192.0.2.1');
  expect(lines.slice(200)).toEqual([{ count: 100 }, '192.0.2.1']);
});
