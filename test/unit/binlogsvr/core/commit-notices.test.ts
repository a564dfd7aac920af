import { expect, test } from 'vitest';
import { epochOf, instanceId, makeBallot, nodeId } from '../../../../base/brands.ts';
import { CommitNotices } from '../../../../binlogsvr/core/commit-notices.ts';
import { encodeValue } from '../../../../binlogsvr/core/state/value-codec.ts';
import { appendOf, VirtualClock } from '../log-world.ts';

const WAIT_MS = 3;
const APPEND = encodeValue(appendOf(epochOf(1), 0, 1));
const RENEWAL = encodeValue({ kind: 'renew', epoch: epochOf(1), renewal: 1 });
const FOLLOWER = nodeId(2);

function leader(waitMs = WAIT_MS) {
  const clock = new VirtualClock();
  const sent: string[] = [];
  const notices = new CommitNotices((_, { kind, chosenUpTo }) => sent.push(`${kind} ${chosenUpTo}`), clock, waitMs);
  let chosen = instanceId(0);
  const commit = (value = APPEND, round = 1): void => {
    const [ballot, instance] = [makeBallot(round, nodeId(1)), instanceId(chosen + 1)];
    notices.accept(FOLLOWER, { kind: 'accept', ballot, entries: [{ instance, ballot, value }], chosenUpTo: chosen });
    chosen = instance;
    notices.commit(FOLLOWER, { kind: 'commit', ballot, chosenUpTo: chosen });
  };
  return { clock, sent, notices, commit };
}

test('every accept leaves at once, and only the last append of a stream needs a commit message', () => {
  const { clock, sent, commit } = leader();
  for (let i = 0; i < 3; i += 1) {
    commit();
    clock.advance(WAIT_MS - 1);
  }
  expect(sent).toEqual(['accept 0', 'accept 1', 'accept 2']);
  clock.advance(1);
  expect(sent.slice(3)).toEqual(['commit 3']);
});

test('the commit message of a value other than an append is not held', () => {
  const { sent, commit } = leader();
  commit(RENEWAL);
  commit();
  expect(sent).toEqual(['accept 0', 'commit 1', 'accept 1']);
});

test('nothing is held from a follower whose sessions wait for GTIDs, or if the setting allows no wait', () => {
  const [withReaders, withoutWait] = [leader(), leader(0)];
  withReaders.notices.setReaders(FOLLOWER, true);
  for (const { sent, commit } of [withReaders, withoutWait]) {
    commit();
    expect(sent).toEqual(['accept 0', 'commit 1']);
  }
});

test('an accept of another ballot does not replace a held commit message', () => {
  const { sent, commit } = leader();
  commit();
  commit(APPEND, 2);
  expect(sent).toEqual(['accept 0', 'commit 1', 'accept 1']);
});
