// Does under Compose what `phxsql member add` does on a host, so that a healthy container is always a voter.

import { rmSync, writeFileSync } from 'node:fs';
import { delay } from '../../base/async.ts';
import { reasonOf } from '../../base/errors.ts';
import { systemClock as clock } from '../../base/system/system-clock.ts';
import type { NodeConfig } from '../../config/config.ts';
import type { ElectionRule } from '../../proto/binlogsvr-types.ts';
import { clusterAt } from '../cluster-client.ts';
import { RemoteMembers } from '../commands/member/access.ts';
import { added, joined, serving } from '../commands/member/goals.ts';
import { reach } from '../commands/member/reach.ts';
import { memberIn, statusIn } from '../commands/member/seen.ts';
import { say } from '../output.ts';

/** deploy/container/health.sh fails while this file exists. */
const AWAITS_VOTE = '/dev/shm/phxsql-awaits-vote';
/** After this time an attempt says what it is waiting for, and the next one begins. */
const ATTEMPT_MS = 60_000;
const PAUSE_MS = 2000;

/** The node asks for its vote only when its MySQL has the data. A node that was removed stays out. */
export async function obtainVote({ node, file }: NodeConfig, election: ElectionRule): Promise<void> {
  writeFileSync(AWAITS_VOTE, '');
  await using cluster = clusterAt({ dir: '', config: file, timeout: 0 });
  const access = new RemoteMembers(cluster);
  for (; ; await delay(clock, PAUSE_MS)) {
    const options = { access, clock, deadline: clock.now() + ATTEMPT_MS, say: (): void => {} };
    try {
      if (statusIn(await access.poll(), node)?.view.membership?.kind === 'removed') return;
      if (memberIn(await reach(joined(node, ''), options), node)?.kind === 'learner') {
        await reach(serving(node, 'learner', ''), options);
        await reach(added(node, 'voter', election, ''), options);
        await reach(serving(node, 'voter', ''), options);
        say(`Node ${node} is a voter now.`);
      }
      return rmSync(AWAITS_VOTE);
    } catch (error) {
      say(`Node ${node} has no vote yet: ${reasonOf(error)}`);
    }
  }
}
