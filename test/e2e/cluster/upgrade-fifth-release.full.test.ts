// Upgrades a running cluster of version 0.4.0 node by node, under load.

import { describe } from 'vitest';
import { buildUnavailable, FIFTH_RELEASE } from '../../support/older-build.ts';
import { requireInCi } from '../../support/tier.ts';
import { upgradeAndOperate } from './upgrade-and-operate.ts';

describe.runIf(requireInCi(buildUnavailable(FIFTH_RELEASE)))(`a cluster of release ${FIFTH_RELEASE}`, () => {
  upgradeAndOperate(FIFTH_RELEASE);
});
