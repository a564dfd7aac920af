/** `phxsql pause` and `phxsql resume`: switch automatic failover off and on again. */

import { delay } from '../../../base/async.ts';
import { PhxError } from '../../../base/errors.ts';
import { systemClock } from '../../../base/system/system-clock.ts';
import { rpcAddress } from '../../../base/topology.ts';
import { pauseStatusOf, pauseText } from '../../../node/status/pause-status.ts';
import { StatusCollector, type StatusSource } from '../../../node/status/status-collector.ts';
import { verdictOf } from '../../../node/status/verdict.ts';
import { createBinlogsvrClient } from '../../../proto/binlogsvr-client.ts';
import type { MemberOutcome, Pause, PauseRequest } from '../../../proto/binlogsvr-types.ts';
import { isUnimplemented } from '../../../proto/rpc-errors.ts';
import { operator } from '../../operator.ts';
import { print, printJson } from '../../output.ts';
import { chooseProposer } from '../../proposer.ts';
import { sourceOf, type Where, whereFlag } from '../../status-source.ts';

export type PauseOptions = Where & Readonly<{ for?: number; timeout: number; json?: true }>;

const CALL_MS = 10_000;
const RETRY_MS = 200;

export async function setPause(on: boolean, flags: PauseOptions): Promise<void> {
  const { user, host } = operator();
  const request = { on, ms: flags.for ?? 0, by: `${user}@${host}` };
  const pause = pauseStatusOf(await store(sourceOf(flags), request, flags));
  if (flags.json) await printJson({ pause });
  else if (pause === null) await print('Automatic failover is on.');
  else
    await print(
      `Automatic failover is ${pauseText(pause)}. Run \`phxsql resume${whereFlag(flags)}\` to end the pause.`,
    );
  process.exit(0);
}

/** Returns the pause that is in force afterwards. Without a master, any voter that has a majority can store it. */
async function store(source: StatusSource, request: PauseRequest, flags: PauseOptions): Promise<Pause | null> {
  const collector = new StatusCollector(source, systemClock);
  const deadline = systemClock.now() + flags.timeout * 1000;
  const failed: number[] = [];
  let mayBeStored = false;
  for (;;) {
    const { status, replies } = await collector.poll();
    const views = [...replies.values()].flatMap((reply) => ('status' in reply ? [reply.status.view] : []));
    const view = chooseProposer(views, failed);
    const target = status.nodes.find(({ id }) => id === view?.node);
    let why = verdictOf(status, whereFlag(flags)).text;
    if (target !== undefined) {
      const address = rpcAddress({ host: target.rpc.host, rpc: target.rpc.port });
      await using client = createBinlogsvrClient(address, source.security, target.id);
      // Resuming a cluster that is not paused stores nothing, because that value would raise the log to version 3.
      // A majority has to confirm that, because this node may have missed the pause.
      const seemsResumed = !request.on && !view?.pause;
      const attempt = async (): Promise<Pick<MemberOutcome, 'accepted' | 'code' | 'reason'>> =>
        seemsResumed && !(await client.barrier(CALL_MS)).pause
          ? { accepted: true, code: '', reason: '' }
          : client.setPause(request, CALL_MS);
      const outcome = await attempt().catch((error: unknown) => {
        if (!(error instanceof PhxError) || !error.retryable) throw error;
        const isOlder = isUnimplemented(error);
        mayBeStored ||= !isOlder;
        if (isOlder) return { accepted: false, code: 'MEMBER_REFUSED', reason: `upgrade node ${target.id} first` };
        return { accepted: false, code: error.code, reason: error.message };
      });
      if (outcome.accepted) return request.on ? ((await client.status(CALL_MS)).view.pause ?? null) : null;
      failed.push(target.id);
      why = `${outcome.reason}.`;
      if (outcome.code === 'MEMBER_REFUSED') throw new PhxError('MEMBER_REFUSED', `Nothing was changed: ${why}`);
    }
    if (systemClock.now() >= deadline) {
      throw new PhxError('TIMEOUT', `${mayBeStored ? 'The outcome is not known.' : 'Nothing was changed.'} ${why}`, {
        hint: 'The pause is stored in the log, which needs a majority of the voters. It is safe to try again.',
      });
    }
    await delay(systemClock, RETRY_MS);
  }
}
