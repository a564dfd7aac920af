import { expect, test } from 'vitest';
import { type ApplierWorker, isDeadlocked } from '../../../../mysqld/applier/worker-waits.ts';

const APPLIES = 'Applying batch of row changes (update)';
const TURN = 'Waiting for preceding transaction to commit';
const IDLE = 'Waiting for an event from Coordinator';
const TABLE = 'Waiting for table metadata lock';

const workersIn = (states: readonly string[], isRunning = true): ApplierWorker[] =>
  states.map((state, i) => {
    const gtid = isRunning && state !== IDLE ? `uuid:${i + 1}` : '';
    return { thread: i + 1, connection: i + 1, state, isRunning, name: String(i), gtid, ageMs: 60_000, sleeps: false };
  });

/** '1>3' says that thread 1 waits for thread 3. Thread 9 is a reader, and 0 a prepared XA transaction. */
const waitsIn = (text: string) =>
  [...text.matchAll(/(\d)>(\d)/g)].map(([, waiter, holder]) => ({ waiter: Number(waiter), holder: Number(holder) }));

test.each([
  ['a victim that waits inside InnoDB', [APPLIES, TURN, APPLIES], '1>3 3>2'],
  ['the same beside a worker that is at work', [APPLIES, TURN, APPLIES, APPLIES], '1>3 3>2'],
  ['a cycle through a reader', [APPLIES, TURN], '1>9 9>2'],
  ['a victim that waits for a table', [APPLIES, TABLE], '1>2'],
  ['a cycle of row locks', [APPLIES, APPLIES], '1>2 2>1'],
  ['a turn that nobody passes on', [TURN, TURN, IDLE], ''],
])('%s is a deadlock', (_, states, waits) => {
  expect(isDeadlocked(workersIn(states), waitsIn(waits))).toBe(true);
});

test.each([
  ['an idle applier', [IDLE, IDLE], ''],
  ['a long transaction that others wait for', [APPLIES, TURN, APPLIES], '3>1 3>2'],
  ['a victim that is rolling back', [APPLIES, APPLIES], '1>2'],
  ["a reader's row lock", [APPLIES, TURN], '1>9'],
  ["a reader's lock beside that of a worker", [APPLIES, TURN], '1>9 1>2'],
  ["a reader's table lock", [TABLE, TURN], ''],
  ['the lock of a prepared transaction', [APPLIES, TURN], '1>0'],
  ['a commit that waits for its ack', ['Waiting for semi-sync ACK from replica', TURN], ''],
])('%s is no deadlock', (_, states, waits) => {
  expect(isDeadlocked(workersIn(states), waitsIn(waits))).toBe(false);
});

test('a deadlock is found in an applier that is stopping, whose order is unknown', () => {
  expect(isDeadlocked(workersIn([TURN, APPLIES, APPLIES], false), waitsIn('2>3 3>1'))).toBe(true);
  expect(isDeadlocked(workersIn([TURN, APPLIES, APPLIES], false), waitsIn('3>1'))).toBe(false);
});
