// Tests mysql/protocol/compressed.ts.

import { expect, it } from 'vitest';
import { Prng } from '../../../../base/prng.ts';
import { CAPABILITY } from '../../../../mysql/protocol/capabilities.ts';
import { CompressedStream, compressionOf } from '../../../../mysql/protocol/compressed.ts';

function expanded(stream: CompressedStream, chunk: Buffer): Buffer {
  const out: Buffer[] = [];
  stream.push(chunk);
  for (let frame = stream.next(); frame !== null; frame = stream.next()) out.push(frame);
  return Buffer.concat(out);
}

it.each([{ algorithm: 'zlib' }, { algorithm: 'zstd', level: 3 }] as const)(
  '$algorithm: bytes there and back, cut anywhere',
  (compression) => {
    const prng = new Prng(5);
    for (let round = 0; round < 40; round += 1) {
      const [to, from] = [new CompressedStream(compression), new CompressedStream(compression)];
      const pieces = [prng.bytes(prng.below(200)), Buffer.alloc(prng.below(100_000), 'x'), Buffer.from('end')].map(
        (b) => Buffer.from(b),
      );
      const wire = Buffer.concat(pieces.map((piece) => to.frames(piece)));
      const out: Buffer[] = [];
      for (let at = 0; at < wire.length;) {
        const size = 1 + prng.below(500);
        out.push(expanded(from, wire.subarray(at, at + size)));
        at += size;
      }
      expect(Buffer.concat(out).equals(Buffer.concat(pieces))).toBe(true);
      expect(from.sequence).toBe(to.sequence);
    }
  },
);

it('a frame of more than 16 MiB is several, and what does not shrink goes as it is', () => {
  const stream = new CompressedStream({ algorithm: 'zlib' });
  const frames = stream.frames(Buffer.alloc(17 * 2 ** 20));
  expect(stream.sequence).toBe(2);
  expect(frames.length).toBeLessThan(2 ** 20);
  const noise = Buffer.from(new Prng(1).bytes(1000));
  expect(stream.frames(noise)).toEqual(Buffer.concat([Buffer.from([0xe8, 3, 0, 2, 0, 0, 0]), noise]));
});

it('goes on with the sequence of the other side', () => {
  const stream = new CompressedStream({ algorithm: 'zlib' });
  expect(expanded(stream, Buffer.from([1, 0, 0, 6, 0, 0, 0, 14]))).toEqual(Buffer.from([14]));
  expect(stream.frames(Buffer.from([1]))[3]).toBe(7);
});

it('never expands to more than a frame says, nor believes one that says too much', () => {
  const bomb = new CompressedStream({ algorithm: 'zlib' }).frames(Buffer.alloc(1_000_000));
  for (const before of [100, 2_000_000]) {
    bomb.writeUIntLE(before, 4, 3);
    const stream = new CompressedStream({ algorithm: 'zlib' });
    stream.push(Buffer.concat([bomb, Buffer.from([1, 0, 0, 1, 0, 0, 0, 14])]));
    for (const _ of ['it', 'and what follows']) expect(() => stream.next()).toThrow(/compressed frame/);
  }
});

it('what a client wants compressed at level 22 costs us no more than level 3', () => {
  const text = Array.from({ length: 20_000 }, (_, i) => (i * 7919) % 10_007).join(' ');
  const [best, ours] = [22, 3].map((level) =>
    new CompressedStream({ algorithm: 'zstd', level }).frames(Buffer.from(text)),
  );
  expect(best).toEqual(ours);
});

it('client and server choose the same algorithm', () => {
  const { COMPRESS, ZSTD_COMPRESSION_ALGORITHM: ZSTD } = CAPABILITY;
  expect(compressionOf(COMPRESS | ZSTD, 3)).toEqual({ algorithm: 'zlib' });
  expect(compressionOf(ZSTD, 3)).toEqual({ algorithm: 'zstd', level: 3 });
  expect(compressionOf(0, 3)).toBeNull();
});
