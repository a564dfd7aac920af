// Tests watermarks, the byte queue, rate limits and access rules.

import { describe, expect, it } from 'vitest';
import type { MonoMs } from '../../../../base/brands.ts';
import { Prng } from '../../../../base/prng.ts';
import { ByteQueue } from '../../../../mysql/byte-queue.ts';
import { GtidSet } from '../../../../mysql/gtid/gtid-set.ts';
import { Watermark } from '../../../../proxy/split/consistency/watermark.ts';
import { Access } from '../../../../proxy/split/login/access.ts';
import { RateLimits } from '../../../../proxy/split/rate-limit.ts';

const A = '3e11fa47-71ca-11e1-9e33-c80aa9429562';
const B = '4e11fa47-71ca-11e1-9e33-c80aa9429562';

describe('watermark', () => {
  it('holds the newest transaction of each server UUID', () => {
    const mark = Watermark.of(`${A}:1-5:9-12,\n${B}:3:tag:1-2`);
    expect(mark.beyond(Watermark.NONE)).toBe(`${A}:12,${B}:3,${B}:tag:2`);
    expect(mark.beyond(Watermark.of(`${A}:1-20,${B}:1-2`))).toBe(`${B}:3,${B}:tag:2`);
    expect(Watermark.of('').isNone).toBe(true);
    expect(() => Watermark.of('nonsense:1')).toThrow(/not a valid UUID/);
    expect(() => Watermark.of(`${A}:x-y`)).toThrow(/transaction number/);
  });

  it('compares like the GTID sets of prefixes of one log', () => {
    const prng = new Prng(7);
    // A log of two servers, and nodes that have executed so much of it.
    const log: string[] = [];
    const count = { [A]: 0, [B]: 0 };
    for (let i = 0; i < 60; i += 1) {
      const uuid = prng.chance(1, 2) ? A : B;
      count[uuid] = (count[uuid] ?? 0) + 1;
      log.push(`${uuid}:${count[uuid]}`);
    }
    for (let i = 0; i < 500; i += 1) {
      const [x, y] = [prng.below(61), prng.below(61)].map((upTo) => GtidSet.of(...log.slice(0, upTo)));
      const [a, b] = [Watermark.of(x!.toString()), Watermark.of(y!.toString())];
      expect(a.covers(b)).toBe(y!.isSubsetOf(x!));
      expect(a.with(b).covers(b)).toBe(true);
      expect(a.beyond(b) === '').toBe(x!.isSubsetOf(y!));
    }
  });
});

describe('byte queue', () => {
  it('returns the bytes that were pushed, in pieces of any size', () => {
    const prng = new Prng(3);
    for (let round = 0; round < 200; round += 1) {
      const bytes = prng.bytes(1 + prng.below(300));
      const queue = new ByteQueue();
      const out: Buffer[] = [];
      let pushed = 0;
      while (Buffer.concat(out).length < bytes.length) {
        if (pushed < bytes.length && prng.chance(1, 2)) {
          const size = 1 + prng.below(40);
          queue.push(Buffer.from(bytes.subarray(pushed, pushed + size)));
          pushed = Math.min(bytes.length, pushed + size);
        }
        if (queue.length > 0) {
          expect(queue.at(queue.length - 1)).toBe(bytes[pushed - 1]);
          out.push(prng.chance(1, 2) ? queue.take(1 + prng.below(queue.length)) : queue.takeSome(1 + prng.below(50)));
        }
      }
      expect(Buffer.concat(out)).toEqual(Buffer.from(bytes));
    }
  });
});

describe('rate limits', () => {
  const at = (ms: number): MonoMs => ms as MonoMs;

  it("allow a burst of one second's statements, then the configured rate, and name the limit that is used up", () => {
    const limits = new RateLimits([{ database: 'shop', readsPerS: 10, writesPerS: null }], at(0));
    for (let i = 0; i < 10; i += 1) expect(limits.take('shop', 'read', at(0))).toBeNull();
    expect(limits.take('shop', 'read', at(0))).toBe(
      "phxsql: database 'shop' has used up its reads_per_s of this node's statement-aware port (10 here); try again in 100 ms",
    );
    expect(limits.take('shop', 'read', at(99))).not.toBeNull();
    expect(limits.take('shop', 'read', at(100))).toBeNull();
    expect(limits.take('shop', 'write', at(100))).toBeNull();
    expect(limits.take('shop', 'none', at(100))).toBeNull();
    expect(limits.take('other', 'read', at(100))).toBeNull();
  });

  it('allow the configured rate over time, at any pace of requests', () => {
    const limits = new RateLimits([{ database: 'shop', readsPerS: null, writesPerS: 2.5 }], at(0));
    let passed = 0;
    for (let ms = 0; ms < 20_000; ms += 7) if (limits.take('shop', 'write', at(ms)) === null) passed += 1;
    expect(passed).toBeGreaterThanOrEqual(50);
    expect(passed).toBeLessThanOrEqual(53);
  });
});

describe('access rules', () => {
  it('let deny win over allow, and apply the rule of * to an account without its own', () => {
    const access = new Access([
      { user: 'app', allow: ['10.0.0.0/8', 'fd00::/8'], deny: ['10.9.0.0/16'] },
      { user: '*', allow: [], deny: ['192.0.2.0/24'] },
    ]);
    const may = (user: string, address: string): boolean => access.mayConnect(user, address);
    expect(may('app', '10.1.2.3')).toBe(true);
    expect(may('app', '::ffff:10.1.2.3')).toBe(true);
    expect(may('app', 'fd00::7')).toBe(true);
    expect(may('app', '10.9.2.3')).toBe(false);
    expect(may('app', '127.0.0.1')).toBe(false);
    expect(may('other', '127.0.0.1')).toBe(true);
    expect(may('other', '192.0.2.7')).toBe(false);
    expect(may('app', 'nonsense')).toBe(false);
    expect(new Access([]).mayConnect('app', '192.0.2.7')).toBe(true);
  });
});
