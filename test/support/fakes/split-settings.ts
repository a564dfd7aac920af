/** The settings of the ports that a test opens without a node. */

import type { ReaderSettings } from '../../../proxy/reader/reader-port.ts';
import { DEFAULT_SPLIT_LIMITS } from '../../../proxy/split/host.ts';
import type { SplitSettings } from '../../../proxy/split/split-port.ts';

export const DEFAULT_SPLIT_SETTINGS: SplitSettings = {
  certificate: null,
  requireTls: false,
  serverCa: null,
  serverNames: false,
  ownHost: '127.0.0.1',
  ownPasswords: () => [],
  access: [],
  rates: [],
  functions: new Set(),
  reads: () => 'replicas',
};

/** The tests of the byte relay connect to the read-only port from this address. */
export const PASSED_THROUGH = '127.0.0.77';

export const DEFAULT_READER_SETTINGS: ReaderSettings = {
  limits: DEFAULT_SPLIT_LIMITS,
  settings: DEFAULT_SPLIT_SETTINGS,
  masterStandsIn: false,
  passThroughFrom: [PASSED_THROUGH],
};
