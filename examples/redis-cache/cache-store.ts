/**
 * What the cache keeps in Redis. Each operation is one script, so no other client sees half of it.
 *
 *   products:state    a hash: `position` is the GTID set up to which entries have been invalidated, and `generation`
 *                     changes when all entries become invalid at once
 *   products:filter   a Bloom filter of the ids that exist, as a bitmap
 *   products:id:ID    the generation, followed by a row as JSON or by a reader's lease
 *
 * Only entries expire. Give Redis a `maxmemory-policy` that begins with `volatile-`, so that it evicts nothing else.
 */
import { randomUUID } from 'node:crypto';
import { BloomFilter } from 'bloomfilter';
import type { RedisClientType } from 'redis';

const STATE = 'products:state';
const FILTER = 'products:filter';
const ENTRY_SECONDS = 3600;
const LEASE_SECONDS = 10;
/** The library only computes the positions of the bits. The bits are in Redis, where all readers share them. */
const bloom = BloomFilter.withTargetError(1_000_000, 0.01);

const entryOf = (id: number): string => `products:id:${id}`;
const bitsOf = (id: number): number[] => [...bloom.locations(String(id))];

const LOOK_UP = `
  local generation, position = unpack(redis.call('HMGET', KEYS[1], 'generation', 'position'))
  if not generation or redis.call('EXISTS', KEYS[2]) == 0 then return {'off'} end
  for i = 2, #ARGV do
    if redis.call('GETBIT', KEYS[2], ARGV[i]) == 0 then return {'absent'} end
  end
  local entry, prefix = redis.call('GET', KEYS[3]), generation .. ' row '
  if entry and entry:sub(1, #prefix) == prefix then return {'hit', entry:sub(#prefix + 1)} end
  local lease = generation .. ' lease '
  if entry and entry:sub(1, #lease) == lease then return {'miss', entry, position} end
  redis.call('SET', KEYS[3], lease .. ARGV[1], 'EX', ${LEASE_SECONDS})
  return {'miss', lease .. ARGV[1], position}`;

const FILL = `
  if redis.call('GET', KEYS[1]) ~= ARGV[1] then return end
  redis.call('SET', KEYS[1], ARGV[1]:match('^%S+') .. ' row ' .. ARGV[2], 'EX', ${ENTRY_SECONDS})`;

const ADVANCE = `
  if redis.call('HGET', KEYS[1], 'position') ~= ARGV[1] then return 0 end
  if redis.call('EXISTS', KEYS[2]) == 0 then redis.call('DEL', KEYS[1]) return 0 end
  for i = 3, #KEYS do redis.call('DEL', KEYS[i]) end
  for i = 3, #ARGV do redis.call('SETBIT', KEYS[2], ARGV[i], 1) end
  redis.call('HSET', KEYS[1], 'position', ARGV[2])
  return 1`;

export type Lookup =
  | Readonly<{ kind: 'off' }>
  | Readonly<{ kind: 'absent' }>
  | Readonly<{ kind: 'hit'; json: string }>
  | Readonly<{ kind: 'miss'; lease: string; position: string }>;

export class CacheStore {
  readonly #redis: RedisClientType;

  constructor(redis: RedisClientType) {
    this.#redis = redis;
  }

  /** A miss takes a lease on the entry. An invalidation deletes the lease, so a row that was read before is refused. */
  async lookUp(id: number): Promise<Lookup> {
    const [kind, text, position] = (await this.#redis.eval(LOOK_UP, {
      keys: [STATE, FILTER, entryOf(id)],
      arguments: [randomUUID(), ...bitsOf(id).map(String)],
    })) as [Lookup['kind'], string, string];
    if (kind === 'hit') return { kind, json: text };
    return kind === 'miss' ? { kind, lease: text, position } : { kind };
  }

  async fill(id: number, lease: string, json: string): Promise<void> {
    await this.#redis.eval(FILL, { keys: [entryOf(id)], arguments: [lease, json] });
  }

  /** Returns null while the cache is off. */
  position(): Promise<string | null> {
    return this.#redis.hGet(STATE, 'position');
  }

  /**
   * Invalidates `ids`, adds them to the filter and saves the position. It does nothing and returns false if the saved
   * position is not `from`, as after Redis has lost its last writes.
   */
  async advance(from: string, to: string, ids: readonly number[]): Promise<boolean> {
    const keys = [STATE, FILTER, ...ids.map(entryOf)];
    return (await this.#redis.eval(ADVANCE, { keys, arguments: [from, to, ...ids.flatMap(bitsOf).map(String)] })) === 1;
  }

  /** Makes readers use the database until `rebuild` is done. */
  async turnOff(): Promise<void> {
    await this.#redis.del(STATE);
  }

  /** Starts an empty cache at `position`. `ids` must include all that exist there. */
  async rebuild(position: string, ids: AsyncIterable<number>): Promise<void> {
    const bitmap = Buffer.alloc(bloom.m / 8);
    for await (const id of ids) {
      for (const bit of bitsOf(id)) bitmap[bit >>> 3] = bitmap.readUInt8(bit >>> 3) | (0x80 >>> (bit & 7));
    }
    await this.#redis.multi().set(FILTER, bitmap).hSet(STATE, { generation: randomUUID(), position }).exec();
  }
}
