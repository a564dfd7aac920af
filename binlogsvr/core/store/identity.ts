/** The identity record of a store, which names its owner and its format version. */
import { decodeJson, encodeJson } from './bytes.ts';
import type { StoreIdentity } from './store-port.ts';

/** The format that this program writes. It migrates a store of an older format when it opens it. */
export const STORE_FORMAT = 3;
export const STORE_FORMAT_FIRST = 1;

/**
 * Every format keeps its identity under this key of DIR/acceptor, so every release can recognise and refuse a store of
 * a newer format.
 */
export const IDENTITY_KEY: Buffer = Buffer.from('F');

/** A store that replaced one with amnesia has this meta key. Its value is the reason. */
export const META_AMNESIAC = 'amnesiac';

export type StoredIdentity = StoreIdentity &
  Readonly<{
    format: number;
    /** The first four bytes of every record in the segment files. Formats 1 and 2 have none. */
    marker?: number;
  }>;

export function encodeIdentity(identity: StoredIdentity): Buffer {
  return encodeJson(IDENTITY_KEY, identity);
}

/** Returns null if the record is damaged. */
export function decodeIdentity(record: Uint8Array): StoredIdentity | null {
  return decodeJson(IDENTITY_KEY, record) as StoredIdentity | null;
}
