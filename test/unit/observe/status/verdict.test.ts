import { describe, expect, it } from 'vitest';
import { durationText, shellWord } from '../../../../base/text/wording.ts';
import { setVerbose } from '../../../../cli/output.ts';
import { statusText } from '../../../../cli/status-text.ts';
import { plainWords } from '../../../../observe/status/plain-words.ts';
import type { Reply } from '../../../../observe/status/reply.ts';
import { isCallerTooBusy, isWorthRepeating } from '../../../../observe/status/unasked.ts';
import { problemsOf, problemText, verdictOf } from '../../../../observe/status/verdict.ts';
import { failedCall, master, merge, up } from '../../../support/fakes/status-replies.ts';

const REFUSED =
  'status at 127.0.0.1:17010: No connection established. Last error: Error: connect ECONNREFUSED 127.0.0.1:17010. Resolution note: ';
const STOPPED: Reply = failedCall(REFUSED);
const LATE: Reply = failedCall('status at 127.0.0.1:17010: Deadline exceeded after 1.001s');
const DROPPED: Reply = failedCall('status at 127.0.0.1:17010: No connection established. Last error: null');
const WRONG_SECRET: Reply = failedCall(
  'status at 127.0.0.1:17010: the caller does not hold the secret of this cluster',
);
const PAUSED = { quorum: false, pause: { by: 'ann@db1', since: 1, until: 0 } };
const EMPTY = { quorum: false, voting: false, votingReason: 'empty store' };
const TRY_AGAIN =
  'This host or theirs may be overloaded, or a firewall may be in the way. Try again with a longer --timeout.';
const NOT_RENEWED =
  'master; no renewal accepted for 9.0 s: a majority did not confirm it in time, so the outcome is unknown';

describe('the verdict', () => {
  it.each<[string, Reply[], string, string, string]>([
    [
      'healthy',
      [master({}, { reason: 'master' }), up(2), up(3)],
      'ok',
      'The cluster is healthy: node 1 is the master, with 2 replicas.',
      '',
    ],
    [
      'a stopped node',
      [master(), STOPPED, up(3)],
      'warning',
      'Writes work, but node 2 is out of service, and one more failure would stop them.',
      'Start it with `phxsql node start 2`.',
    ],
    [
      'a replica that serves no reads',
      [master(), up(2, {}, { servingReads: false }), up(3)],
      'warning',
      'Writes work, but node 2 is out of service.',
      'If it does not recover by itself, read `phxsql logs --node 2`.',
    ],
    [
      'a warning',
      [master({}, { warnings: ['d.t has no key'] }), up(2), up(3)],
      'warning',
      'The cluster accepts writes, but has 1 warning.',
      'Run `phxsql doctor` for details.',
    ],
    [
      'an error and a warning',
      [master({}, { warnings: ['d.t has no key'] }), up(2, {}, { pinned: 'sync_binlog was changed' }), up(3)],
      'warning',
      'The cluster accepts writes, but has 1 error and 1 warning.',
      'Run `phxsql doctor` for details.',
    ],
    [
      'no majority',
      [master({ quorum: false }, { reason: NOT_RENEWED }), STOPPED, STOPPED],
      'critical',
      'Writes are stopped: only 1 of 3 voters is reachable.',
      'Bring back at least 1 of nodes 2 and 3. If a host is gone but its disk is not, start that node on another host (docs/RECOVERY.md). Use `phxsql force-quorum` only if their data is lost for good.',
    ],
    [
      'replicas that are late, while the master has its majority',
      [master(), LATE, LATE],
      'warning',
      'The master has its lease, but nodes 2 and 3 did not answer in time, so commits may be waiting.',
      'Run `phxsql doctor` for details.',
    ],
    [
      'no majority that answers in time',
      [master({ quorum: false }, { reason: NOT_RENEWED }), LATE, DROPPED],
      'critical',
      'Writes are stopped: only 1 of 3 voters is reachable.',
      'Find out whether nodes 2 and 3 are down, cut off or only overloaded. If a host is gone but its disk is not, start that node on another host (docs/RECOVERY.md). Use `phxsql force-quorum` only if their data is lost for good.',
    ],
    [
      'one voter that is stopped and one that hangs',
      [master({ quorum: false }, { reason: NOT_RENEWED }), STOPPED, LATE],
      'critical',
      'Writes are stopped: only 1 of 3 voters is reachable.',
      'Writes resume when node 2 runs again. Start it with `phxsql node start 2`.',
    ],
    [
      'a pause, and no majority after the master was stopped',
      [STOPPED, STOPPED, up(3, { ...PAUSED, open: false })],
      'critical',
      'Writes are stopped: only 1 of 3 voters is reachable.',
      'Writes resume when node 1 runs again. Start it with `phxsql node start 1`. Without node 1, they resume when node 2 runs again and automatic failover is no longer paused. Start node 2 with `phxsql node start 2`. Then run `phxsql resume`.',
    ],
    [
      'a lost master',
      [STOPPED, up(2), up(3)],
      'critical',
      'Writes are stopped: the master, node 1, is unreachable, and no node has taken over yet.',
      'A failover takes a few seconds. If writes do not resume, run `phxsql events` to see why.',
    ],
    [
      'two voters with empty disks',
      [master({ quorum: false }), up(2, EMPTY), up(3, EMPTY)],
      'critical',
      'Writes are stopped: no majority of the voters is connected and able to vote.',
      'No master can be elected while nodes 2 and 3 cannot vote. If that lasts, read "Too few nodes can vote" in docs/RECOVERY.md.',
    ],
    [
      'nodes that are late',
      [LATE, LATE, STOPPED],
      'critical',
      'It is not known whether writes work, because the nodes could not be reached in time.',
      TRY_AGAIN,
    ],
    [
      'a late master that another node still hears',
      [LATE, LATE, up(3)],
      'critical',
      'It is not known whether writes work, because the master, node 1, could not be asked (no answer in time).',
      TRY_AGAIN,
    ],
    [
      'a wrong secret',
      [WRONG_SECRET, WRONG_SECRET, WRONG_SECRET],
      'critical',
      'It is not known whether writes work, because the nodes do not accept this cluster secret.',
      'Check that secret_file is the one that the nodes use.',
    ],
    [
      'a stopped cluster',
      [STOPPED, STOPPED, STOPPED],
      'critical',
      'Writes are stopped: no node is reachable.',
      'Start the cluster with `phxsql cluster start --detach`.',
    ],
  ])('%s', (_, replies, severity, text, next) => {
    const status = merge(...replies);
    expect(verdictOf(status)).toEqual({ severity, text, next });
    expect(statusText(status)).not.toMatch(/epoch|instance|ECONN|Resolution|slave/);
  });

  it('advises starting a stopped voter before freeing the disk of another', () => {
    const full = (...replies: Reply[]) => verdictOf({ ...merge(...replies), writesRefused: { nodes: [3] } }).next;
    expect(full(master(), STOPPED, up(3))).toMatch(
      /^Writes resume when node 2 runs again\. Start it with .* disk free/,
    );
    expect(full(master(), LATE, up(3))).toMatch(/^Reads work/);
  });

  it('suggests commands for the cluster that was asked about', () => {
    const where = ` --dir ${shellWord("/my db's")}`;
    expect(verdictOf(merge(master(), STOPPED, up(3)), where).next).toContain(`start 2 --dir '/my db'\\''s'\``);
  });

  it.each([
    [REFUSED, 'Node 2 is not running (connection refused at 127.0.0.1:17010).'],
    ['status at h:1: Deadline exceeded after 1.001s,LB pick: 0.9s', 'is unreachable at 127.0.0.1:17010 (no answer in'],
    ['status at h:1: Name resolution failed for target dns:h:1', 'the host name does not resolve'],
    ['status at h:1: the caller does not hold the secret of this cluster', 'it has a different cluster secret'],
    [
      'status at h:1: No connection established. Last error: Error: unable to verify the first certificate',
      'from another authority',
    ],
    ['status at h:1: open store: the disk is full', 'Node 2 cannot serve: open store: the disk is full.'],
  ])('explains %s', (error, expected) => {
    expect(problemsOf(merge(master(), failedCall(error), up(3))).map(problemText)).toEqual([
      expect.stringContaining(expected),
    ]);
  });

  it.each([
    [['ENOTFOUND', 'Deadline exceeded', 'Deadline exceeded'], 'could not be reached in time'],
    [['EHOSTUNREACH', 'Deadline exceeded', 'Deadline exceeded'], 'could not be reached in time'],
    [['ENOTFOUND', 'ENOTFOUND', 'Deadline exceeded'], 'host names do not resolve here'],
  ])('blames what most nodes have in common, if the calls fail with %j', (errors, expected) => {
    const status = merge(...errors.map((error) => failedCall(`status at h:1: ${error}`)));
    expect(verdictOf(status).text).toContain(expected);
  });

  it('shows the raw reasons with --verbose', () => {
    setVerbose(true);
    const text = statusText(merge(master(), STOPPED, up(3)));
    setVerbose(false);
    expect(text).toContain('epoch 4, lease 2500 ms');
    expect(text).toContain(REFUSED);
  });
});

describe('plain words', () => {
  it.each([
    [`node 2: ${REFUSED}; node 3: late`, 'node 2: connection refused (127.0.0.1:17010); node 3: late'],
    [`node 2 down (${REFUSED})`, 'node 2 down (connection refused (127.0.0.1:17010))'],
    ["read /a b: ENOENT: no such file or directory, open '/a b'", 'read /a b: no such file or directory'],
    ["start: EACCES: permission denied, mkdir '/x'", "start: permission denied ('/x')"],
  ])('%s', (raw, expected) => expect(plainWords(raw)).toBe(expected));

  it('gives durations in units that fit', () => {
    const texts = [80, 999.7, 59_990, 77_864, 11_100_000, 2e8].map(durationText);
    expect(texts).toEqual(['80 ms', '1.0 s', '1 min 0 s', '1 min 18 s', '3 h 5 min', '2 d 7 h']);
  });
});

it.each<[string, Reply[], boolean]>([
  ['no node answered in time', [LATE, LATE, LATE], true],
  ['two connections were dropped', [DROPPED, up(2, { quorum: false }), DROPPED], true],
  ['two nodes are stopped', [STOPPED, up(2, { quorum: false }), STOPPED], false],
  ['the master has answered', [master(), DROPPED, DROPPED], false],
  ['only a replica is missing', [master(), up(2), DROPPED], false],
])('a poll is repeated only if that may help: %s', (_, replies, isRepeated) => {
  expect(isWorthRepeating(new Map(replies.map((reply, i) => [i + 1, reply])))).toBe(isRepeated);
});

it.each([
  { connected: true, busyShare: 0.9, asksAgain: true },
  { connected: true, busyShare: 0.2, asksAgain: false },
  { connected: false, busyShare: 0.9, asksAgain: false },
])('status asks a late node again only if it is alive and the command was too busy: %j', (row) => {
  const { status } = master() as Extract<Reply, { status: unknown }>;
  const peers = [{ ...status.peers[0]!, node: 2, connected: row.connected }];
  const replies = new Map<number, Reply>().set(1, { status: { ...status, peers } }).set(2, LATE);
  expect(isCallerTooBusy(replies, row.busyShare)).toBe(row.asksAgain);
});

it('A replica that answers but has missed many renewals is not healthy.', () => {
  const status = merge(master({ renewal: 40 }, { reason: 'master' }), up(2, { renewal: 38 }), up(3, { renewal: 7 }));
  expect(problemsOf(status).map(problemText)).toEqual([expect.stringMatching(/^Node 3 has not stored the last/)]);
});

it('The table does not call a node down if the command could not ask it.', () => {
  const states = (...replies: Reply[]) => statusText(merge(...replies)).match(/(?<=^ {2}\d +)\w+/gm);
  expect(states(WRONG_SECRET, WRONG_SECRET, STOPPED)).toEqual(['unknown', 'unknown', 'down']);
  expect(states(master(), up(2), LATE)).toEqual(['master', 'replica', 'down']);
});

it('When two voters have started empty, status blames their disks and not the former master.', () => {
  const empty = (id: number) => up(id, EMPTY, {}, { lagMs: 35_000 });
  const problems = problemsOf(merge(master({ quorum: false }, { reason: NOT_RENEWED }), empty(2), empty(3)));
  expect(problems.slice(1).map(({ node, next }) => [node, next])).toEqual(
    [2, 3].map((node) => [node, 'If it had data before, check that its disk is mounted.']),
  );
});
