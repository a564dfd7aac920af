/** Identifies a member. A node that comes back with another disk has the same number but another store. */
export type StoreName = Readonly<{ node: number; storeId: string }>;

export function sameStore(a: StoreName, b: StoreName): boolean {
  return a.node === b.node && a.storeId === b.storeId;
}

export function hasStore(stores: readonly StoreName[], store: StoreName): boolean {
  return stores.some((each) => sameStore(each, store));
}
