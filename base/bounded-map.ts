/**
 * Sets a key, and removes the key that was inserted first if the map then has more than `sizeMax`. Setting a key again
 * does not change its place, so a caller that wants to keep recently used keys deletes the key first.
 */
export function setBounded<Key, Value>(map: Map<Key, Value>, key: Key, value: Value, sizeMax: number): void {
  map.set(key, value);
  if (map.size > sizeMax) map.delete(map.keys().next().value as Key);
}
