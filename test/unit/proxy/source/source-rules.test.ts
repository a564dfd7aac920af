// The safety rules of relayed sessions on the dump port, each with the harm that follows without it.

import { expect, test } from 'vitest';
import { PhxError } from '../../../../base/errors.ts';
import { type Rule, switchOff } from '../../../../base/rules.ts';
import { NO_VIEW } from '../../../../proxy/routing/view.ts';
import { mayReadLog } from '../../../../proxy/source/own-queries.ts';
import { SessionSnapshot } from '../../../../proxy/source/session-snapshot.ts';
import { SnapshotLocks } from '../../../../proxy/source/snapshot-locks.ts';
import type { BackendSession } from '../../../../proxy/split/connections/backend-session.ts';
import { Watermark } from '../../../../proxy/split/consistency/watermark.ts';
import type { Servers } from '../../../../proxy/split/servers/servers.ts';
import { HandClock } from '../../../support/fakes/hand-clock.ts';

async function without<T>(rule: Rule, run: () => Promise<T>): Promise<T> {
  const on = switchOff(rule);
  try {
    return await run();
  } finally {
    on();
  }
}

const answering = (answer: (sql: string) => string): BackendSession =>
  ({
    query: async (sql: string) => ({ rows: [[answer(sql)]], ok: { status: 0 } }),
    value: async (sql: string) => answer(sql),
    inUtf8: (_: string, act: () => unknown) => act(),
    connection: { close: () => {} },
    noteExecuted: () => {},
    executed: Watermark.NONE,
  }) as unknown as BackendSession;

test('an account without the role may not read the log', async () => {
  expect(await mayReadLog(answering(() => '1'))).toBe(true);
  expect(await mayReadLog(answering(() => '0'))).toBe(false);
  expect(await without('dump-port-needs-the-cdc-role', () => mayReadLog(answering(() => '0')))).toBe(true);
});

/** One session has the lock at instance 7. Node 3 does not answer, and node 2 has ended the hold by the unlock. */
async function locked() {
  const replicas = [2, 3].map((node) => ({ node, host: '127.0.0.1', port: 0, lagMs: 0, local: false }));
  const locks = new SnapshotLocks({
    replicas: {
      preferred: async () => [3, 2, 1],
      hold: async (node, { step }) => {
        if (node === 3) throw new PhxError('UNAVAILABLE', 'it does not answer');
        if (step === 'end') throw new PhxError('CANCELLED', 'it became master');
        return 7;
      },
    },
    view: () => ({ ...NO_VIEW, replicas }),
    nextView: async () => {},
    newId: () => 1,
    clock: new HandClock(),
  });
  const master = answering((sql) => (sql.includes('WAIT_FOR') ? '0' : ''));
  const state = { lostWithMaster: '', whyEndsWithMaster: '', characteristics: '', learn: () => {} };
  const servers = {
    master: { session: master, ready: async () => master, lostInUse: () => {} },
    state,
  } as unknown as Servers;
  const answers = { reach: async () => 7, positionAt: async () => ({ file: 'f', position: 4, gtidSet: '' }) };
  const snapshot = new SessionSnapshot({ user: 'u', locks, answers, isOpen: () => true, end: () => {} });
  expect(await snapshot.lock(servers)).toBe('');
  expect(snapshot.pinned?.node).toBe(2);
  const other = new SessionSnapshot({
    user: 'u',
    locks,
    answers: { ...answers, reach: async () => 9 },
    isOpen: () => true,
    end: () => {},
  });
  return { snapshot, other, servers };
}

const unlockAfterLostHold = async (): Promise<void> => (await locked()).snapshot.unlock();

/** Returns the replica on which another session of the account opens its snapshot. */
async function joinedAfter(step: 'nothing' | 'position' | 'gtids'): Promise<number | undefined> {
  const { other, servers } = await locked();
  if (step === 'position') await other.position(servers);
  if (step === 'gtids') other.asksForGtids();
  await other.join(servers);
  return other.pinned?.node;
}

test("a session that has read a later position takes its snapshot on the master, and not under its account's lock", async () => {
  expect(await joinedAfter('nothing')).toBe(2);
  expect(await joinedAfter('position')).toBeUndefined();
  expect(await joinedAfter('gtids')).toBeUndefined();
  expect(await without('snapshot-is-not-before-its-position', () => joinedAfter('position'))).toBe(2);
});

test('UNLOCK TABLES fails if the replica has moved on under the lock', async () => {
  await expect(unlockAfterLostHold()).rejects.toThrow('the read lock was lost: it became master');
  await expect(without('unlock-confirms-the-hold', unlockAfterLostHold)).resolves.toBeUndefined();
});
