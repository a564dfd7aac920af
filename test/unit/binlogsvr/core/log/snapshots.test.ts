import { expect, test, vi } from 'vitest';
import { instanceId, nodeId } from '../../../../../base/brands.ts';
import { silentLogger } from '../../../../../base/ports.ts';
import { Snapshots } from '../../../../../binlogsvr/core/log/snapshots.ts';
import type { PeerMessage, SnapshotPiece } from '../../../../../binlogsvr/core/peers/peer-transport.ts';
import type { LogStore, PurgePoint } from '../../../../../binlogsvr/core/store/store-port.ts';
import { HandClock } from '../../../../support/fakes/hand-clock.ts';
import { baseAt } from './stored-log.ts';

const PEER = nodeId(2);

/** The store takes 10 ms to install a snapshot. */
function node(base: PurgePoint | null = null) {
  const clock = new HandClock();
  const log = { applied: 0, isStopped: false, sent: [] as PeerMessage[], told: [] as unknown[] };
  const install = vi.fn((_: PurgePoint) => new Promise<void>((resolve) => void clock.after(10, resolve)));
  const snapshots = new Snapshots({
    clock,
    log: silentLogger,
    store: { base, install } as unknown as LogStore,
    transport: { send: (_, message) => log.sent.push(message) },
    appliedIndex: () => instanceId(log.applied),
    settled: () => instanceId(0),
    peersUp: () => [PEER],
    stopped: () => log.isStopped,
    installed: ({ appliedIndex }) => log.told.push(appliedIndex),
    failed: (error) => log.told.push(error),
  });
  return { clock, log, install, snapshots };
}

function pieceAt(index: number): SnapshotPiece {
  const { snapshots, log } = node(baseAt(index));
  snapshots.begin(PEER);
  return log.sent[0] as SnapshotPiece;
}

test('Snapshots are installed one at a time, and each takes effect only when it is on disk.', async () => {
  const { clock, log, install, snapshots } = node();
  for (const index of [10, 15]) snapshots.message(PEER, pieceAt(index));
  await clock.pass(9);
  expect(log.told).toEqual([]);
  await clock.pass(1);
  snapshots.message(PEER, pieceAt(20));
  await clock.pass(10);
  expect(install.mock.calls).toEqual([[baseAt(10)], [baseAt(20)]]);
  expect(log.told).toEqual([10, 20]);
});

test.each([
  [{ applied: 9 }, [10]],
  [{ applied: 10 }, []],
  [{ applied: 11 }, []],
  [{ isStopped: true }, []],
])('A snapshot takes effect only on a running log that is still behind it: %o.', async (meanwhile, told) => {
  const { clock, log, snapshots } = node();
  snapshots.message(PEER, pieceAt(10));
  Object.assign(log, meanwhile);
  await clock.pass(10);
  expect(log.told).toEqual(told);
});

test('A store that cannot install a snapshot stops the node.', async () => {
  const { clock, log, install, snapshots } = node();
  const error = new Error('the disk is gone');
  install.mockRejectedValue(error);
  snapshots.message(PEER, pieceAt(10));
  await clock.pass(10);
  expect(log.told).toEqual([error]);
});

test('A node answers a request for a piece of its snapshot.', () => {
  const { snapshots, log } = node(baseAt(10));
  const { index, crc } = pieceAt(10);
  snapshots.message(PEER, { kind: 'snapshotAsk', index, crc, offset: 7 });
  expect(log.sent).toMatchObject([{ kind: 'snapshot', index, crc, offset: 7 }]);
});
