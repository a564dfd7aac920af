import { type Command, InvalidArgumentError, Option } from 'commander';
import { shellWord } from '../base/text/wording.ts';
import { DRAIN_MS_MAX } from '../base/timing.ts';
import { parseDuration } from '../config/input/units.ts';

/** The flags and value parsers that several commands share. */

export const DEFAULT_DIR = './.phxsql';

/** Adds the flags that say which cluster a command is about. */
export const withWhere = (command: Command): Command =>
  command
    .option('--dir <dir>', 'the directory of a cluster on this machine', DEFAULT_DIR)
    .option('--config <file>', "a node's configuration file, instead of --dir");

const UNITS: Readonly<Record<string, number>> = { s: 1, m: 60, h: 3600, d: 86_400 };
const DATE = /^(\d{4}-\d\d-\d\d)(?:[T ](\d\d:\d\d)(:\d\d(?:\.\d{1,6})?)?)? ?(Z|UTC|[+-]\d\d:?\d\d)?$/;

/**
 * Parses a time in the past into wall ms: a duration before now, such as `30m`, or a date. A date without a zone is
 * UTC.
 */
export function pastTime(text: string, now: number): number {
  const ago = /^(\d{1,9})([smhd])?$/.exec(text);
  if (ago !== null) return now - Number(ago[1]) * (UNITS[ago[2] ?? 's'] as number) * 1000;
  const [, day = '', minute = '00:00', second = ':00', zone = 'Z'] = DATE.exec(text) ?? [];
  const at = Date.parse(`${day}T${minute}${second}${zone.replace('UTC', 'Z')}`);
  // Date.parse takes February 30 for March 2.
  if (day === '' || Number.isNaN(at) || !new Date(day).toISOString().startsWith(day)) {
    throw new InvalidArgumentError("Give a duration such as 30m, 12h or 7d, or a date such as '2026-01-31 14:00'.");
  }
  if (at > now) throw new InvalidArgumentError('That time is in the future. A time without a zone is UTC.');
  return at;
}

export function integer(text: string): number {
  if (!/^\d{1,6}$/.test(text)) throw new InvalidArgumentError('Give a whole number.');
  return Number(text);
}

export function atLeastOne(text: string): number {
  const number = integer(text);
  if (number === 0) throw new InvalidArgumentError('Give a number of at least 1.');
  return number;
}

/** Accepts `2`, and the names that /cluster, directories and containers use: `node-2` and `node2`. */
export function nodeNumber(text: string): number {
  const match = /^(?:node-?)?(\d{1,6})$/i.exec(text);
  if (match === null) throw new InvalidArgumentError('Give a node as `phxsql status` lists it, such as 2 or node-2.');
  return Number(match[1]);
}

/** A port offset may be negative. */
export const portOffset = (text: string): number => (text.startsWith('-') ? -integer(text.slice(1)) : integer(text));

/** A bare number means seconds, as in --timeout. */
function drainTime(text: string): number {
  const ms = parseDuration(/^[\d.]+$/.test(text) ? `${text}s` : text);
  if (ms === null || ms > DRAIN_MS_MAX) {
    throw new InvalidArgumentError(`Give a duration from 0 to ${DRAIN_MS_MAX / 1000}s, such as 500ms or 5s.`);
  }
  return ms;
}

export const drainOption = (): Option =>
  new Option(
    '--drain <duration>',
    'how long open transactions may take, in seconds or with a unit (default: [proxy] drain_ms, which is 1s)',
  ).argParser(drainTime);

/** Returns the flags that name the cluster, with a leading space, for the commands that a message suggests. */
export function whereFlag({ dir, config }: Readonly<{ dir: string; config?: string }>): string {
  if (config !== undefined) return config === process.env.PHXSQL_CONFIG ? '' : ` --config ${shellWord(config)}`;
  return dir === DEFAULT_DIR ? '' : ` --dir ${shellWord(dir)}`;
}
