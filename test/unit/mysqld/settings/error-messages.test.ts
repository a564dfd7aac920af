import { expect, test } from 'vitest';
import { Prng } from '../../../../base/prng.ts';
import { withRemedies } from '../../../../mysqld/settings/error-messages.ts';

const texts = Buffer.from('Other\0You are not owner of thread %lu\0');
const file = Buffer.concat([Buffer.from([254, 254, 3, 1, 1]), Buffer.alloc(35), texts]);
file.writeUInt32LE(texts.length, 6);
file.writeUInt32LE(2, 10);
file.writeUInt32LE(6, 36);

const textAt = (bytes: Buffer, i: number) =>
  bytes.toString('latin1', 40 + bytes.readUInt32LE(32 + 4 * i)).split('\0')[0];

test("a remedy follows MySQL's words, and other messages stay", () => {
  const longer = withRemedies(file)!;
  expect(textAt(longer, 0)).toBe('Other');
  expect(textAt(longer, 1)).toMatch(/^You are not owner of thread %lu -- PhxSQL: [^%]+$/);
});

test('a damaged file is refused, or gives one whose sizes agree', () => {
  const random = new Prng(1);
  for (let length = 0; length < file.length; length += 1) expect(withRemedies(file.subarray(0, length))).toBeNull();
  for (let i = 0; i < 2_000; i += 1) {
    const result = withRemedies(Buffer.from(file.with(random.below(file.length), random.below(256))));
    if (result !== null) expect(result.length).toBe(32 + 4 * result.readUInt32LE(10) + result.readUInt32LE(6));
  }
});
