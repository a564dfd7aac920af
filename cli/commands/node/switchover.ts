import { PhxError } from '../../../base/errors.ts';
import { systemClock } from '../../../base/system/system-clock.ts';
import { lastFailoverText } from '../../../node/status/last-failover.ts';
import { requestSwitchover, type SwitchoverResult } from '../../../node/status/request-switchover.ts';
import { StatusCollector, type StatusSource } from '../../../node/status/status-collector.ts';
import { lastOlderSeries } from '../../local/restart-plan.ts';
import { say } from '../../output.ts';
import { sourceOf } from '../../status-source.ts';

export type SwitchoverOptions = Readonly<{ json?: true; timeout: number; dir: string; config?: string }>;

const EXIT_UNKNOWN = 3;

/** `phxsql switchover`. `to` 0: whoever is freshest. */
export async function switchover(to: number, flags: SwitchoverOptions): Promise<void> {
  const source = sourceOf(flags);
  const collector = new StatusCollector(source, systemClock);
  const result = await requestSwitchover(source, collector, to, flags.timeout * 1000, say);
  const text = flags.json ? JSON.stringify(result, null, 2) : describe(result);
  await new Promise<void>((resolve) => process.stdout.write(`${text}\n`, () => resolve()));
  process.exit(result.result === 'done' ? 0 : result.result === 'refused' ? 1 : EXIT_UNKNOWN);
}

const MAKE_WAY_MS = 15_000;

/** Before `node` is stopped: another one is master by then, where one can be. What all said a moment ago tells. @throws PhxError MEMBER_REFUSED, NO_MASTER */
export async function makeWay(
  source: StatusSource,
  collector: StatusCollector,
  { status, replies }: Awaited<ReturnType<StatusCollector['look']>>,
  node: number,
  what: string,
): Promise<void> {
  if (status.master !== node) return;
  const series = lastOlderSeries(node, replies);
  if (series !== '') {
    say(
      `node ${node} is the last one with MySQL ${series}: another is elected once it has stopped, until then nobody can write`,
    );
    return;
  }
  const { result, reason, to } = await requestSwitchover(source, collector, 0, MAKE_WAY_MS, say);
  if (result !== 'done') throw new PhxError('MEMBER_REFUSED', `${what} node ${node}, the master: ${reason}`);
  say(`node ${to} is the master now`);
}

function describe({ result, reason, from, to, epoch, tookMs, timeline }: SwitchoverResult): string {
  if (result === 'done') {
    const done = `node ${to} is master of epoch ${epoch}, after node ${from} (${tookMs} ms in all)`;
    return timeline === null ? done : `${done}\n\n${lastFailoverText(timeline)}`;
  }
  if (result === 'refused') return `not done: ${reason}`;
  return `cannot tell what came of it: ${reason}\nhint: phxsql status`;
}
