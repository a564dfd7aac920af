// Names the sessions that a switchover ends, for the commands and the journal.

import type { Logger } from '../../base/ports.ts';
import { oneLine } from '../../base/text/one-line.ts';
import { countOf, durationText } from '../../base/text/wording.ts';
import type { BusySession, DrainResult } from '../../proto/binlogsvr-types.ts';

/** More events than this would push others out of the journal. The remaining sessions are named in the log. */
const EVENTS_MAX = 100;

/** `session 12 of app from 10.0.0.7:51234, with a transaction or lock for 3.2 s` */
export function sessionText({ id, account, address, ageMs, statement, statementMs }: BusySession): string {
  const [age, running] = [durationText(ageMs), durationText(statementMs)];
  const doing = [
    ...(statement === '' || age !== running ? [`with a transaction or lock for ${age}`] : []),
    ...(statement === '' ? [] : [`running ${statement} for ${running}`]),
  ];
  // Only an address that a proxy has supplied has a port.
  const origin = /[.\]][^:]*:\d+$/.test(address) ? address : `${address} (which may be a proxy)`;
  return `session ${id} of ${oneLine(account)} from ${origin}, ${doing.join(' and ')}`;
}

/** Returns what a command prints about a drain. */
export function endedLines(drain: DrainResult | null | undefined): readonly string[] {
  const lines = drain?.ended.map((session) => `Ended ${sessionText(session)}.`) ?? [];
  return drain?.problem ? [...lines, `Sessions may have been ended, but ${drain.problem}.`] : lines;
}

export function recordEnded(log: Logger, { ended, problem, limitMs, tookMs }: DrainResult): void {
  log.info('the drain has ended', { limitMs, tookMs, unfinished: ended.length });
  const what = 'a switchover ends a session that has not finished';
  for (const [index, { id, account, address, ageMs, statement }] of ended.entries()) {
    const facts = { session: id, account, address, ageMs, statement };
    if (index < EVENTS_MAX) log.event('session', what, facts);
    else log.warn(what, facts);
  }
  const more = ended.length - EVENTS_MAX;
  if (more > 0)
    log.event('session', `a switchover ends ${countOf(more, 'more session')}, which binlogsvr's log names`, {});
  if (problem !== '') log.event('session', 'a switchover may end sessions that it cannot name', { reason: problem });
}
