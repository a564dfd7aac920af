/** The digest of "Unix crypt using SHA-256". MySQL's salt is longer than the 16 bytes that libraries accept. */
import { createHash, hash } from 'node:crypto';

const ROUNDS_PER_STEP = 250;
const ROUNDS_PER_CYCLE = 2 * 3 * 7;
const CRYPT_ALPHABET = './0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz';

export function shaCrypt(password: Buffer, salt: Buffer, rounds: number): string {
  const steps = shaCryptSteps(password, salt, rounds);
  for (;;) {
    const { done, value } = steps.next();
    if (done === true) return value;
  }
}

/** Does the same in short steps, for a caller that must not block. */
export function* shaCryptSteps(password: Buffer, salt: Buffer, rounds: number): Generator<void, string> {
  const sha256 = (parts: readonly Buffer[]): Buffer => createHash('sha256').update(Buffer.concat(parts)).digest();
  const alternate = sha256([password, salt, password]);
  const start = createHash('sha256').update(password).update(salt).update(Buffer.alloc(password.length, alternate));
  for (let bits = password.length; bits > 0; bits >>= 1) start.update(bits & 1 ? alternate : password);
  const first = start.digest();
  const key = Buffer.alloc(password.length, sha256(Array<Buffer>(password.length).fill(password)));
  const spice = Buffer.alloc(salt.length, sha256(Array<Buffer>(16 + first[0]!).fill(salt)));
  // Allocating a hash and its buffers would take most of a round's time, so only the digest in each input is replaced.
  const inputs = Array.from({ length: ROUNDS_PER_CYCLE }, (_, round) => {
    const middle = [...(round % 3 === 0 ? [] : [spice]), ...(round % 7 === 0 ? [] : [key])];
    return Buffer.concat(round % 2 === 1 ? [key, ...middle, first] : [first, ...middle, key]);
  });
  let last = first.toString('binary');
  for (let round = 0; round < rounds; round += 1) {
    const input = inputs[round % ROUNDS_PER_CYCLE]!;
    input.write(last, round % 2 === 1 ? input.length - last.length : 0, 'binary');
    last = hash('sha256', input, 'binary');
    if ((round + 1) % ROUNDS_PER_STEP === 0) yield;
  }
  const digest = Buffer.from(last, 'binary');
  let text = '';
  for (let group = 0; group < 10; group += 1) {
    const byte = (offset: number): number => digest[(group * 21 + offset) % 30]!;
    text += cryptDigits((byte(0) << 16) | (byte(10) << 8) | byte(20), 4);
  }
  return text + cryptDigits((digest[31]! << 8) | digest[30]!, 3);
}

function cryptDigits(value: number, count: number): string {
  return Array.from({ length: count }, (_, place) => CRYPT_ALPHABET[(value >> (6 * place)) & 63]).join('');
}
