/** Says in plain words what the schema found wrong with a configuration. */
import type { z } from 'zod';
import { namesAt, settingTables } from '../config-schema.ts';
import { nearest } from '../nearest.ts';
import { unitOf } from './units.ts';

const TYPES: Readonly<Record<string, string>> = {
  int: 'a whole number',
  number: 'a number',
  boolean: 'true or false',
  string: 'text in quotes',
  array: 'a list, such as ["a", "b"]',
  object: 'a table, with its name in brackets on a line of its own',
  record: 'a table, with its name in brackets on a line of its own',
};

/**
 * Each fault begins with the name of its setting. `from` maps a setting to the environment variable that it came from.
 * The issue must have been made with `reportInput`.
 */
export function describeIssue(issue: z.core.$ZodIssue, from: ReadonlyMap<string, string>): readonly string[] {
  const name = pathText(issue.path);
  const where = from.has(name) ? `${name} (of ${from.get(name)} in the environment)` : name;
  if (issue.code !== 'unrecognized_keys') return [`${where === '' ? 'file' : where}: ${faultOf(issue)}`];
  return issue.keys.map((key) => `${where === '' ? '' : `${where}.`}${key}: no such setting (${guess(key, issue)})`);
}

function guess(key: string, { path }: z.core.$ZodIssue): string {
  const home = settingTables().find(([, keys]) => keys.includes(key))?.[0];
  if (home !== undefined) return `it belongs ${home === '' ? 'above the first table' : `in [${home}]`}`;
  const valid = namesAt(path);
  const close = nearest(key, valid) ?? valid.find((name) => name.startsWith(`${key}_`));
  return close === undefined ? `valid names: ${valid.join(', ')}` : `did you mean ${close}?`;
}

function faultOf(issue: z.core.$ZodIssue): string {
  const key = String(issue.path.at(-1));
  switch (issue.code) {
    case 'invalid_type':
      if (key === 'nodes') return 'each node needs a table that begins with [[nodes]]';
      if (issue.input === undefined) return 'is required, but missing';
      return `must be ${unitOf(key)?.form ?? TYPES[issue.expected] ?? issue.expected}`;
    case 'too_small':
      if (issue.origin === 'string' || issue.origin === 'array') return 'must not be empty';
      return `must be ${issue.inclusive ? 'at least' : 'more than'} ${issue.minimum}`;
    case 'too_big':
      return `must ${issue.origin === 'array' ? `have at most ${issue.maximum} entries` : `be at most ${issue.maximum}`}`;
    case 'invalid_value':
      return `must be ${issue.values.map((value) => JSON.stringify(value)).join(' or ')}`;
    case 'invalid_union':
      if (key === 'listen') return 'must be an IP address, such as "0.0.0.0" or "::"';
      return 'must be text in quotes, a number, true, false or a list of texts';
    default:
      return `${issue.message.charAt(0).toLowerCase()}${issue.message.slice(1)}`;
  }
}

function pathText(path: readonly PropertyKey[]): string {
  return path.reduce<string>((text, part) => {
    if (typeof part === 'number') return `${text}[${part + 1}]`;
    return text === '' ? String(part) : `${text}.${String(part)}`;
  }, '');
}
