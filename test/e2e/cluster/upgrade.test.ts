// Upgrades a running cluster of the newest release node by node, under load.

import { describe } from 'vitest';
import { buildUnavailable, RELEASE } from '../../support/older-build.ts';
import { requireInCi } from '../../support/tier.ts';
import { upgradeAndOperate } from './upgrade-and-operate.ts';

describe.runIf(requireInCi(buildUnavailable(RELEASE)))(`a cluster of release ${RELEASE}`, () => {
  upgradeAndOperate(RELEASE);
});
