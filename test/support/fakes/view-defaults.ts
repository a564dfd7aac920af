import type { View } from '../../../proto/binlogsvr-types.ts';

/** The fields of a view that most tests are not about, each with the decoder's default. */
export const EMPTY_VIEW_FIELDS = {
  configVersion: 0,
  purged: '',
  disabledEvents: [],
  skipped: '',
  logVersion: 0,
  source: '',
  allProxiesDrain: false,
  spreadMark: 0,
  fullDisks: [],
  replaceDamaged: '',
} as const satisfies Partial<View>;
