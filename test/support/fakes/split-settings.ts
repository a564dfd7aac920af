/** The settings of a statement-aware port that a test opens without a node. */

import type { SplitSettings } from '../../../proxy/split/split-port.ts';

export const DEFAULT_SPLIT_SETTINGS: SplitSettings = {
  certificate: null,
  requireTls: false,
  serverCa: null,
  serverNames: false,
  ownPasswords: () => [],
  access: [],
  rates: [],
  functions: new Set(),
  reads: () => 'replicas',
};
