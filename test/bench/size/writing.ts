// Runs a client that writes beside a step of `npm run bench:size`.

import { STEP_MS_MAX } from '../../support/reference/copies.ts';
import { longestGap, Writers } from '../../support/workloads/writers.ts';
import type { PortKind, Subject } from './subject.ts';

const WRITER_PAUSE_MS = 20;

/** Returns the longest pause of a client that writes during `work`, and its errors. It throws if a row is lost. */
export async function whileWriting(
  subject: Subject,
  kind: PortKind,
  work: () => Promise<unknown>,
): Promise<Readonly<{ seconds: number; errors: readonly string[] }>> {
  const { cluster } = subject;
  const writer = await Writers.start(cluster, 1, await subject.ports(kind), 'probe.acked', WRITER_PAUSE_MS);
  try {
    await writer.firstAckAfter(0, STEP_MS_MAX);
    await work();
    await writer.firstAckAfter(Date.now(), STEP_MS_MAX);
  } finally {
    await writer.stop();
  }
  const { lost } = await writer.check((await cluster.master()).id);
  if (lost.length > 0) throw new Error(`${lost.length} acknowledged rows are lost.`);
  return { seconds: longestGap(writer.ackTimes) / 1000, errors: writer.errors };
}
