import type { EventKind } from '../base/journal.ts';
import { oneLine } from '../base/text/one-line.ts';
import { durationText } from '../base/text/wording.ts';
import type { MergedEntry } from '../observe/journal/merge.ts';
import { isVerbose, type Paint, worded } from './output.ts';

/** Renders a journal entry as one line: the time, the nodes, what happened, and the facts that add to it. */
export function entryText(entry: MergedEntry, paint: Paint): string {
  const { at, nodes, kind, facts } = entry;
  const who = `node ${nodes.join(',')}`.padEnd(10);
  const time = new Date(at).toISOString().replace('T', ' ');
  // The text of a 'writes' entry contains all of its facts.
  const isShown = (key: string): boolean => isVerbose() || (kind !== 'writes' && !HIDDEN.has(key));
  const more = Object.entries(facts)
    .filter(([key, value]) => isShown(key) && value !== null && value !== '')
    .map(([key, value]) => `${key}=${factText(typeof value === 'string' && WORDED.has(key) ? worded(value) : value)}`);
  const colour = ['resumed', 'unthrottled', 'accepted'].includes(String(facts['state'])) ? 'green' : COLOURS[kind];
  const label = colour === undefined ? kind.padEnd(11) : paint(colour, kind.padEnd(11));
  return [paint('gray', time), who, label, ...[worded(headline(entry)), ...more].map(oneLine)].join('  ');
}

function headline({ kind, what, facts }: MergedEntry): string {
  if (kind === 'role' && 'to' in facts) return `${String(facts['from'])} -> ${String(facts['to'])}`;
  const { ms, side } = facts;
  if (typeof ms !== 'object' || ms === null || side === undefined || isVerbose()) return what;
  const took = durationText(Math.max(0, ...(Object.values(ms) as number[])));
  return side === 'next' ? `became master in ${took}` : `its part as the former master took ${took}`;
}

/** These facts are in the headline already, or are internal. */
const HIDDEN: ReadonlySet<string> = new Set(
  'instance instances epoch ballot from to about configVersion side ms alarm aspect groups commandId'.split(' '),
);
/** These facts are messages. Others are data, such as a statement, and are shown as they are. */
const WORDED: ReadonlySet<string> = new Set(['reason', 'end', 'because', 'cause']);

const COLOURS: Readonly<Partial<Record<EventKind, Parameters<Paint>[0]>>> = {
  writes: 'red',
  election: 'green',
  failover: 'yellow',
  switchover: 'green',
  recovery: 'yellow',
  reprovision: 'yellow',
  mysqld: 'red',
  lease: 'red',
  process: 'red',
  store: 'red',
  verify: 'red',
  check: 'yellow',
};

export function factText(value: unknown): string {
  if (typeof value === 'string') return /[\s"=]/.test(value) ? JSON.stringify(value) : value;
  return JSON.stringify(value);
}
