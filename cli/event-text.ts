import type { EventKind } from '../base/journal.ts';
import { oneLine } from '../base/one-line.ts';
import type { MergedEntry } from '../node/journal/merge.ts';
import type { Paint } from './output.ts';

/** One line for people: when, who, what, and the facts that are not in the words already. */
export function entryText(entry: MergedEntry, paint: Paint): string {
  const { at, nodes, kind, what, facts } = entry;
  const who = `node ${nodes.join(',')}`.padEnd(10);
  const time = new Date(at).toISOString().replace('T', ' ');
  const more = Object.entries(facts)
    .filter(([key, value]) => !HIDDEN.has(key) && value !== null && value !== '')
    .map(([key, value]) => `${key}=${factText(value)}`);
  const words = kind === 'role' ? `${String(facts['from'])} -> ${String(facts['to'])}` : what;
  const colour = COLOURS[kind];
  const label = colour === undefined ? kind.padEnd(11) : paint(colour, kind.padEnd(11));
  return [paint('gray', time), who, label, ...[words, ...more].map(oneLine)].join('  ');
}

/** Told by the words, or of no use to people. */
const HIDDEN: ReadonlySet<string> = new Set(['instance', 'from', 'to', 'about', 'configVersion', 'side']);

const COLOURS: Readonly<Partial<Record<EventKind, Parameters<Paint>[0]>>> = {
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
};

function factText(value: unknown): string {
  if (typeof value === 'string') return /[\s"=]/.test(value) ? JSON.stringify(value) : value;
  return JSON.stringify(value);
}
