// Reads from a node's view which history it has.

import { type Lineage, NO_HISTORY, type Standing, standingOf, storesOf } from '../base/history/lineage.ts';
import type { View } from './binlogsvr-types.ts';

export function lineageIn({ history, appliedIndex }: Pick<View, 'history' | 'appliedIndex'>): Lineage {
  const { id, since, marks } = history ?? NO_HISTORY;
  // An older build names no history, and its position says nothing about one.
  return { id, since, marks, index: history ? appliedIndex : 0 };
}

export function standingIn(view: View): Standing {
  const { history, members = [] } = view;
  return standingOf(lineageIn(view), history?.awaits ?? null, storesOf(history?.storeId ?? '', members));
}
