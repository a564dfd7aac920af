import type { RunningRig } from './rigs/rig.ts';
import { runEvents, USUAL_TABLES } from './sysbench.ts';

const THREADS = 64;
/** The backlog has this many one-row inserts for each second that a run lasts. */
const INSERTS_PER_SECOND = 5000;

/**
 * Stops one replica and writes a backlog. Returns the transactions a second of that replica, from its start until it
 * has executed all of them. A set-up whose replicas cannot be stopped has no such figure.
 */
export async function measureBacklog(rig: RunningRig, seconds: number): Promise<number | undefined> {
  const inserts = INSERTS_PER_SECOND * seconds;
  const ms = await rig.withReplicaStopped?.(async () => {
    await runEvents(rig.endpoint, 'oltp_insert', USUAL_TABLES, THREADS, inserts);
  });
  return ms === undefined ? undefined : Math.round((inserts * 1000) / ms);
}
