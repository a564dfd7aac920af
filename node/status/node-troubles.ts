// Reads the troubles in an agent's report.

import { ONE_WORKER_TEXT } from '../../base/text/applier-text.ts';
import { decodeTrouble, otherTroubles, type Trouble } from '../../mysqld/troubles.ts';
import type { AgentReport } from '../../proto/binlogsvr-types.ts';

export const troublesIn = (agent: AgentReport | null): readonly Trouble[] =>
  agent === null ? [] : (agent.troubles?.list.flatMap(decodeTrouble) ?? releasedTroubles(agent));

export const hasTrouble = (troubles: readonly Trouble[], kind: Trouble['kind']): boolean =>
  troubles.some((each) => each.kind === kind);

/** Release 0.4.0 sends only sentences. They can no longer change, so it is safe to read them here. */
function releasedTroubles({ reason, warnings = [] }: AgentReport): readonly Trouble[] {
  const why = /^master; (.+)/s.exec(reason)?.[1];
  return [
    ...(why === undefined ? [] : [{ kind: 'lease', facts: { why } } as const]),
    ...(reason.startsWith('follows ') ? [{ kind: 'follows', facts: {} } as const] : []),
    ...warnings.flatMap((text): readonly Trouble[] =>
      text === ONE_WORKER_TEXT ? [{ kind: 'oneWorker', facts: {} }] : otherTroubles([text]),
    ),
  ];
}
