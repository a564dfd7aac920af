/** Recognises a lease value by its first byte, so that appends need not be decoded. */
import { leaseKeyOf } from './lease-key.ts';
import { decodeValue } from './value-codec.ts';

/** First byte of an encoded phxsql.log.Value: field number of the one body, wire type 2. See proto/log-value.proto. */
const TAG = { elect: 0x22, renew: 0x2a, transfer: 0x3a } as const;
const LEASE_TAGS: ReadonlySet<number | undefined> = new Set([TAG.elect, TAG.renew, TAG.transfer]);
/** No lease value is longer. */
const LEASE_VALUE_BYTES_MAX = 256;

/** The lease that a value would grant, or null if it grants none. */
export function peekLeaseKey(value: Uint8Array): ReturnType<typeof leaseKeyOf> {
  if (!LEASE_TAGS.has(value[0]) || value.length > LEASE_VALUE_BYTES_MAX) return null;
  return leaseKeyOf(decodeValue(value));
}
