import { expect, test } from 'vitest';
import { silentLogger } from '../../../base/ports.ts';
import { SpareConnection } from '../../../sync/spare-connection.ts';
import { HandClock } from '../../support/fakes/hand-clock.ts';
import { ScriptedSource } from './scripted-source.ts';

test('a caller that has already been aborted does not wait for the next mysqld', async () => {
  const connect = (): Promise<never> => Promise.reject(new Error('mysqld is down'));
  const spare = new SpareConnection({ connect, clock: new HandClock(), log: silentLogger }, () => {});
  await expect(spare.take(AbortSignal.abort(new Error('the epoch is over')))).rejects.toThrow('the epoch is over');
});

/** Returns a spare connection whose logins end only when the test lets them. */
function spareWithLogins() {
  const clock = new HandClock();
  const waiting: (() => ScriptedSource)[] = [];
  const connect = (socketPath: string): Promise<ScriptedSource> =>
    new Promise((resolve) =>
      waiting.push(() => {
        const connection = new ScriptedSource(socketPath);
        resolve(connection);
        return connection;
      }),
    );
  const endLogins = async (): Promise<ScriptedSource[]> => {
    await clock.pass(200);
    const connections = waiting.splice(0).map((end) => end());
    await clock.pass(0);
    return connections;
  };
  return { endLogins, spare: new SpareConnection({ connect, clock, log: silentLogger }, () => {}) };
}

test('a connection to an earlier mysqld is closed and never handed out, even if its login ends late', async () => {
  const { endLogins, spare } = spareWithLogins();
  spare.setTarget('first');
  const [first] = await endLogins();
  spare.setTarget('second');
  const taken = spare.take(new AbortController().signal);
  await null;
  spare.setTarget('third');
  expect([first, ...(await endLogins())]).toMatchObject([
    { socketPath: 'first', alive: false },
    { socketPath: 'second', alive: false },
    { socketPath: 'third', alive: true },
  ]);
  expect(await taken).toMatchObject({ socketPath: 'third' });
  spare.close();
  expect([(await endLogins()).filter(({ alive }) => alive), await endLogins()]).toEqual([[], []]);
});

test('each connection goes to one caller that still waits, and only one is kept in reserve', async () => {
  const { endLogins, spare } = spareWithLogins();
  spare.setTarget('mysqld');
  const [lost] = await endLogins();
  expect(await endLogins()).toEqual([]);
  lost!.destroy();
  const stops = [1, 2, 3].map(() => new AbortController());
  const taken = Promise.allSettled(stops.map(({ signal }) => spare.take(signal)));
  stops[1]!.abort();
  const connections = [...(await endLogins()), ...(await endLogins()), ...(await endLogins()), ...(await endLogins())];
  expect([connections.length, spare.ready]).toEqual([3, true]);
  expect((await taken).map((each) => 'value' in each && connections.indexOf(each.value as never))).toEqual([
    0,
    false,
    1,
  ]);
  spare.close();
  expect(connections.map(({ alive }) => alive)).toEqual([true, true, false]);
});
