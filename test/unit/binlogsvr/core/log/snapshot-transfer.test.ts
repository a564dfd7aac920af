import { crc32 } from 'node:zlib';
import { describe, expect, test } from 'vitest';
import { instanceId, monoMs, type NodeId, nodeId } from '../../../../../base/brands.ts';
import { silentLogger } from '../../../../../base/ports.ts';
import { Prng } from '../../../../../base/prng.ts';
import { SNAPSHOT_BYTES_MAX, SnapshotReceiver } from '../../../../../binlogsvr/core/log/snapshot-receiver.ts';
import { SNAPSHOT_PIECE_BYTES, SnapshotSender } from '../../../../../binlogsvr/core/log/snapshot-sender.ts';
import type { SnapshotAsk, SnapshotPiece } from '../../../../../binlogsvr/core/peers/peer-transport.ts';
import { initialState, stateToJson } from '../../../../../binlogsvr/core/state/state-machine.ts';
import type { PurgePoint } from '../../../../../binlogsvr/core/store/store-port.ts';

const NODE1 = nodeId(1);
const NODE2 = nodeId(2);

/** Returns a snapshot that takes about five pieces. */
function bigBase(index: number, bytes = 1_000_000): PurgePoint {
  const state = { ...initialState(), appliedIndex: instanceId(index), baseline: { node: NODE1, gtidSet: '' } };
  const formatDescription = Buffer.from(new Prng(index).bytes(bytes)).toString('base64');
  return { appliedIndex: instanceId(index), json: stateToJson(state), formatDescription };
}

/** Connects two senders and a receiver. Sent messages wait in `wire` until they are delivered. */
class Link {
  now = 0;
  settled = 0;
  readonly bases = new Map<NodeId, PurgePoint>();
  readonly up = new Set<NodeId>([NODE1, NODE2]);
  pieces: { from: NodeId; piece: SnapshotPiece }[] = [];
  asks: { to: NodeId; ask: SnapshotAsk }[] = [];
  readonly senders = new Map(
    [NODE1, NODE2].map((node) => [
      node,
      new SnapshotSender(
        () => this.bases.get(node) ?? null,
        (_, piece) => this.pieces.push({ from: node, piece }),
      ),
    ]),
  );
  readonly receiver = new SnapshotReceiver({
    log: silentLogger,
    settled: () => instanceId(this.settled),
    peersUp: () => [...this.up],
    ask: (to, ask) => this.asks.push({ to, ask }),
  });

  /** Delivers pieces and requests until none is left. `tamper` may change or drop a piece. */
  run(tamper: (piece: SnapshotPiece) => SnapshotPiece | null = (piece) => piece): PurgePoint | null {
    for (;;) {
      const next = this.pieces.shift();
      if (next !== undefined) {
        const piece = tamper(next.piece);
        const whole = piece === null ? null : this.receiver.piece(next.from, piece, monoMs(this.now));
        expect(this.asks.length).toBeLessThan(2); // Only one piece is requested at a time.
        if (whole !== null) return whole.base;
        continue;
      }
      const asked = this.asks.shift();
      if (asked === undefined) return null;
      this.senders.get(asked.to)?.answer(nodeId(3), asked.ask);
    }
  }

  tick(ms: number): void {
    this.now += ms;
    this.receiver.tick(monoMs(this.now));
  }
}

function begun(): { link: Link; base: PurgePoint } {
  const link = new Link();
  const base = bigBase(500);
  link.bases.set(NODE1, base);
  link.senders.get(NODE1)?.begin(nodeId(3));
  return { link, base };
}

describe('a snapshot transfer', () => {
  test('comes in bounded pieces, one at a time', () => {
    const { link, base } = begun();
    const sizes: number[] = [];
    const got = link.run((piece) => {
      sizes.push(piece.data.length);
      return piece;
    });
    expect(got).toEqual(base);
    expect(sizes.length).toBeGreaterThan(4);
    expect(Math.max(...sizes)).toBe(SNAPSHOT_PIECE_BYTES);
  });

  test('continues where it was with another peer that has the same snapshot', () => {
    const { link, base } = begun();
    link.bases.set(NODE2, base);
    let handed = 0;
    expect(link.run((piece) => (++handed <= 3 ? piece : null))).toBeNull();
    link.up.delete(NODE1);
    link.tick(600);
    expect(link.asks).toEqual([{ to: NODE2, ask: expect.objectContaining({ offset: 3 * SNAPSHOT_PIECE_BYTES }) }]);
    const offsets: number[] = [];
    const got = link.run((piece) => {
      offsets.push(piece.offset);
      return piece;
    });
    expect(got).toEqual(base);
    expect(offsets[0]).toBe(3 * SNAPSHOT_PIECE_BYTES);
  });

  test('a damaged piece is asked for again; a damaged whole is begun anew', () => {
    const { link, base } = begun();
    let flipped = false;
    const flip = (piece: SnapshotPiece): SnapshotPiece => {
      if (flipped || piece.offset === 0) return piece;
      flipped = true;
      const data = Buffer.from(piece.data);
      data[7] = (data[7] as number) ^ 0x20;
      return { ...piece, data };
    };
    expect(link.run(flip)).toBeNull();
    link.tick(600); // Node 2 has no snapshot.
    expect(link.run()).toBeNull();
    link.tick(600);
    expect(link.run()).toEqual(base);

    // A piece that was damaged before the sender computed its checksum passes the check for single pieces.
    const again = begun();
    const damage = (piece: SnapshotPiece): SnapshotPiece => {
      if (piece.offset === 0) return piece;
      const data = Buffer.from(piece.data);
      data[7] = (data[7] as number) ^ 0x20;
      return { ...piece, data, pieceCrc: crc32(data) };
    };
    expect(again.link.run(damage)).toBeNull();
    expect(again.link.receiver.receiving).toBeNull();
    again.link.senders.get(NODE1)?.begin(nodeId(3));
    expect(again.link.run()).toEqual(again.base);
  });

  test('starts again with the newer snapshot if the sender has purged further', () => {
    const { link } = begun();
    let handed = 0;
    link.run((piece) => (++handed <= 2 ? piece : null));
    const newer = bigBase(900);
    link.bases.set(NODE1, newer);
    link.up.delete(NODE2);
    link.tick(600);
    expect(link.run()).toEqual(newer);
  });

  test('an older one is taken only when nothing else comes any more', () => {
    const { link } = begun();
    const older = bigBase(400);
    let handed = 0;
    link.run((piece) => (++handed <= 2 ? piece : null));
    link.bases.set(NODE2, older);
    link.up.delete(NODE1);
    link.tick(600);
    expect(link.run()).toBeNull();
    expect(link.receiver.receiving?.index).toBe(500);
    link.tick(3000);
    expect(link.run()).toEqual(older);
  });

  test('is given up when the log comes another way, and refused when too large', () => {
    const { link } = begun();
    link.run((piece) => (piece.offset === 0 ? piece : null));
    link.settled = 600;
    link.tick(600);
    expect(link.receiver.receiving).toBeNull();
    expect(link.asks).toEqual([]);
    const large = begun().link;
    expect(large.run((piece) => ({ ...piece, total: 2 ** 30 }))).toBeNull();
    expect(large.receiver.receiving).toBeNull();
  });
});

/** Returns all pieces of a snapshot. */
function piecesOf(base: PurgePoint): SnapshotPiece[] {
  const pieces: SnapshotPiece[] = [];
  const sender = new SnapshotSender(
    () => base,
    (_, piece) => pieces.push(piece),
  );
  sender.begin(NODE2);
  const { index, crc, total } = pieces[0] as SnapshotPiece;
  for (let offset = SNAPSHOT_PIECE_BYTES; offset < total; offset += SNAPSHOT_PIECE_BYTES)
    sender.answer(NODE2, { kind: 'snapshotAsk', index, crc, offset });
  return pieces;
}

describe('a receiver of three pieces', () => {
  const base = bigBase(500, 400_000);
  const [first, second, third] = piecesOf(base) as [SnapshotPiece, SnapshotPiece, SnapshotPiece];
  const give = (link: Link, ...pieces: readonly SnapshotPiece[]) =>
    pieces.flatMap((piece) => link.receiver.piece(NODE1, piece, monoMs(0))?.base.appliedIndex ?? []);

  test('takes each only in its turn, and none of another snapshot of the same instance', () => {
    const other = piecesOf({ ...base, formatDescription: `AAAA${base.formatDescription}` });
    const link = new Link();
    expect(give(link, third, first, first, third, ...other, second, second)).toEqual([]);
    expect(link.asks.map(({ ask }) => ask.offset / SNAPSHOT_PIECE_BYTES)).toEqual([0, 1, 2]);
    expect(give(link, third)).toEqual([500]);
  });

  test.each([499, 500, 501])('takes them only if its own log ends before 500. It ends at %i', (settled) => {
    const link = Object.assign(new Link(), { settled });
    expect(give(link, first, second, third)).toEqual(settled < 500 ? [500] : []);
  });

  test('drops a snapshot that ends elsewhere than its pieces say, or that has another checksum', () => {
    for (const change of [{ index: instanceId(501) }, { crc: 1 }])
      expect(give(new Link(), ...[first, second, third].map((piece) => ({ ...piece, ...change })))).toEqual([]);
  });

  test('holds no more than the announced size, and no more than its limit', () => {
    const link = new Link();
    give(link, { ...first, total: SNAPSHOT_BYTES_MAX + 1 });
    expect(link.receiver.receiving).toBeNull();
    give(link, { ...first, total: SNAPSHOT_BYTES_MAX });
    expect(link.receiver.receiving?.total).toBe(64 * 1024 * 1024);
    const small = new Link();
    give(small, first, second, { ...second, offset: third.offset });
    expect(give(small, third)).toEqual([500]);
  });
});

test('a sender starts over if it is asked for a part of another snapshot, or for one beyond the end', () => {
  const link = new Link();
  link.bases.set(NODE1, bigBase(500, 100));
  const sender = link.senders.get(NODE1) as SnapshotSender;
  sender.begin(NODE2);
  const { index, crc, total } = link.pieces.pop()!.piece;
  for (const change of [{}, { index: instanceId(499) }, { crc: 1 }, { offset: total }])
    sender.answer(NODE2, { kind: 'snapshotAsk', index, crc, offset: 7, ...change });
  expect(link.pieces.map(({ piece }) => piece.offset)).toEqual([7, 0, 0, 0]);
});
