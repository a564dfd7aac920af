/**
 * Gives the values of PhxSQL's own settings the types that the schema expects: "3s" becomes 3000, "on" becomes true.
 */
import { takes } from '../config-schema.ts';
import { cleanHost } from './hosts.ts';
import type { Settings } from './lenient-toml.ts';
import { unitOf } from './units.ts';

export const isTable = (value: unknown): value is Settings =>
  typeof value === 'object' && value !== null && !Array.isArray(value) && !(value instanceof Date);

/** True for ON, true, yes and 1, false for their opposites, else undefined. */
export function parseSwitch(value: unknown): boolean | undefined {
  const word = String(value).trim().toLowerCase();
  if (['on', 'true', 'yes', '1'].includes(word)) return true;
  return ['off', 'false', 'no', '0'].includes(word) ? false : undefined;
}

/** A value that the schema accepts is never changed, except for the spelling of a host. */
export function withTypedValues(settings: Settings, table = ''): Settings {
  const typed = (key: string, value: unknown): unknown => {
    if (table !== '') return typedValue(table, key, value);
    if (key === 'mysqld') return value;
    if (Array.isArray(value)) return value.map((each) => (isTable(each) ? withTypedValues(each, key) : each));
    return isTable(value) ? withTypedValues(value, key) : typedValue('', key, value);
  };
  return Object.fromEntries(Object.entries(settings).map(([key, value]) => [key, typed(key, value)]));
}

export function typedValue(table: string, key: string, value: unknown): unknown {
  if (typeof value === 'string' && (key === 'host' || key === 'listen')) return cleanHost(value);
  if (takes(table, key, value) || (typeof value === 'object' && !(value instanceof Date))) return value;
  const text = value instanceof Date ? value.toISOString() : String(value).trim();
  // A number that is out of range stays a number, so that the message names the range.
  const number = /^(0|[1-9]\d*)(\.\d+)?$/.test(text) ? Number(text) : (unitOf(key)?.convert(text) ?? undefined);
  const list = text.split(',').map((item) => item.trim());
  const readings = [number, parseSwitch(text), text, text.toLowerCase(), list];
  return readings.find((each) => each !== undefined && takes(table, key, each)) ?? number ?? value;
}
