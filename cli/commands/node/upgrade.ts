import { delay } from '../../../base/async.ts';
import { PhxError } from '../../../base/errors.ts';
import { systemClock } from '../../../base/system/system-clock.ts';
import { rpcAddress } from '../../../base/topology.ts';
import { StatusCollector } from '../../../node/status/status-collector.ts';
import { isStillChecking, upgradeObjection } from '../../../node/status/upgrade-status.ts';
import { createBinlogsvrClient } from '../../../proto/binlogsvr-client.ts';
import { print, printJson, worded } from '../../output.ts';
import { requireKnown, sourceOf, type Where } from '../../status-source.ts';

export type FinalizeOptions = Where & Readonly<{ force?: true; json?: true }>;

const FINALIZE_MS_MAX = 10_000;
const AGAIN_MS = 500;

/** `phxsql upgrade finalize`: exits 1 if it was refused. @throws PhxError NO_MASTER */
export async function finalizeUpgrade(flags: FinalizeOptions): Promise<void> {
  const source = sourceOf(flags);
  const collector = new StatusCollector(source, systemClock);
  const end = systemClock.now() + (source.patienceMs ?? 0);
  let { status, replies } = await collector.poll(FINALIZE_MS_MAX);
  // The node that was upgraded last opens all its objects once, and has usually only just begun.
  while (!flags.force && isStillChecking(replies) && systemClock.now() < end) {
    await delay(systemClock, AGAIN_MS);
    ({ status, replies } = await collector.poll(FINALIZE_MS_MAX));
  }
  const { master, nodes } = status;
  const rpc = nodes.find(({ id }) => id === master)?.rpc;
  if (rpc === undefined) {
    requireKnown(replies);
    throw new PhxError('NO_MASTER', 'Cannot finalize the upgrade, because there is no master.', {
      hint: 'Run `phxsql status` to see why.',
    });
  }
  const client = createBinlogsvrClient(rpcAddress({ host: rpc.host, rpc: rpc.port }), source.security, master);
  const objection = flags.force ? null : upgradeObjection(replies);
  const { accepted, reason } =
    objection === null
      ? await client.finalizeUpgrade(FINALIZE_MS_MAX)
      : { accepted: false, reason: `${objection}; --force finalizes it all the same` };
  if (flags.json) await printJson({ finalized: accepted, reason });
  else await print(worded(`The upgrade is ${accepted ? '' : 'not '}finalized: ${reason}`));
  process.exit(accepted ? 0 : 1);
}
