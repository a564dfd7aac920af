import { expect, test } from 'vitest';
import { silentLogger } from '../../../base/ports.ts';
import { SpareConnection } from '../../../sync/spare-connection.ts';
import { HandClock } from '../../support/fakes/hand-clock.ts';

test('a caller that has already been aborted does not wait for the next mysqld', async () => {
  const connect = (): Promise<never> => Promise.reject(new Error('mysqld is down'));
  const spare = new SpareConnection({ connect, clock: new HandClock(), log: silentLogger }, () => {});
  await expect(spare.take(AbortSignal.abort(new Error('the epoch is over')))).rejects.toThrow('the epoch is over');
});
