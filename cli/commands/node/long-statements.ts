// Asks the operator before a switchover ends a long statement.

import { createInterface } from 'node:readline/promises';
import { PhxError, reasonOf } from '../../../base/errors.ts';
import { systemClock } from '../../../base/system/system-clock.ts';
import { durationText } from '../../../base/text/wording.ts';
import { rpcAddress } from '../../../base/topology.ts';
import { sessionText } from '../../../binlogsvr/drain/ended-sessions.ts';
import { StatusCollector, type StatusSource } from '../../../node/status/status-collector.ts';
import { createBinlogsvrClient } from '../../../proto/binlogsvr-client.ts';
import { say } from '../../output.ts';

/** A statement that has run for this long is unlikely to finish during the drain. */
const LONG_MS = 1000;
const ASK_MS_MAX = 5000;

/**
 * Asks only at a terminal. The question comes before the drain, so that no client waits for the answer.
 * With `leaving`, it asks only if that node is the master.
 * @throws PhxError CANCELLED
 */
export async function confirmLongStatements(
  source: StatusSource,
  { yes, drain }: Readonly<{ yes?: true; drain?: number }>,
  leaving?: number,
): Promise<void> {
  if (yes || !process.stdin.isTTY || !process.stderr.isTTY) return;
  const collector = new StatusCollector(source, systemClock);
  const { master, nodes } = await collector.collect(ASK_MS_MAX).finally(() => collector.close());
  const rpc = nodes.find(({ id }) => id === master)?.rpc;
  if (rpc === undefined || master !== (leaving ?? master)) return;
  await using client = createBinlogsvrClient(rpcAddress({ host: rpc.host, rpc: rpc.port }), source.security, master);
  const { sessions, drainMs } = await client.busySessions(ASK_MS_MAX).catch((error: unknown) => {
    say(`warning: Node ${master} did not list its long statements. It may run an older release (${reasonOf(error)}).`);
    return { sessions: [], drainMs: 0 };
  });
  if (!sessions.some(({ statementMs }) => statementMs >= LONG_MS)) return;
  const long = sessions.filter(({ ageMs }) => ageMs >= LONG_MS);
  say(`The switchover ends these sessions, unless they finish within ${durationText(drain ?? drainMs)}:`);
  for (const session of long) say(`  ${sessionText(session)}`);
  const terminal = createInterface({ input: process.stdin, output: process.stderr });
  // Ctrl-C and Ctrl-D reject the question.
  const answer = await terminal.question('Switch over anyway? (yes/no) ').catch(() => 'no');
  terminal.close();
  if (!/^y(es)?$/i.test(answer.trim())) {
    throw new PhxError('CANCELLED', `The switchover was not done, and node ${master} is still the master.`);
  }
}
