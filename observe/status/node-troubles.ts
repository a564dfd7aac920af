// Reads the troubles in an agent's report.

import { decodeTrouble, type Trouble } from '../../mysqld/troubles.ts';
import type { AgentReport } from '../../proto/binlogsvr-types.ts';

export const troublesIn = (agent: AgentReport | null): readonly Trouble[] =>
  agent?.troubles?.list.flatMap(decodeTrouble) ?? [];

export const hasTrouble = (troubles: readonly Trouble[], kind: Trouble['kind']): boolean =>
  troubles.some((each) => each.kind === kind);
