// Gives every flag of every command twice.

import type { Command, Option } from 'commander';
import { afterEach, expect, it, vi } from 'vitest';
import { parseSkipped } from '../../../backup/archive/stop-point.ts';
import { collationsOf } from '../../../cli/commands/cluster/import.ts';
import { buildProgram } from '../../../cli/program.ts';
import { nameOf } from '../../../cli/program-common.ts';
import { takesSet } from '../../../cli/set-option.ts';
import { tablesNamed } from '../../../observe/check/run.ts';

const all = (command: Command): Command[] => [command, ...command.commands.flatMap(all)];
const FLAGS = all(buildProgram()).flatMap((command) =>
  command.options
    .filter(({ required, optional }) => required || optional)
    .map((option) => [`${nameOf(command)} ${option.long}`, command, option] as const),
);
const SAMPLES = ['3', '5', '3m', '5m', 'ddl', 'insert', 'agent', 'proxy', 'a=b', 'c=d', '300', '500', 'info'];

afterEach(() => {
  vi.restoreAllMocks();
  vi.unstubAllEnvs();
});

/** Returns the values that a flag or an argument accepts. */
function samplesFor(
  { argChoices, parseArg }: Pick<Option, 'argChoices' | 'parseArg'>,
  before?: unknown,
): readonly string[] {
  const accepts = (text: string): boolean => {
    try {
      parseArg?.(text, before);
      return true;
    } catch {
      return false;
    }
  };
  return argChoices ?? SAMPLES.filter(accepts);
}

/** Returns the value that the command would get, and what was said about repeating the flag. */
async function parse(
  command: Command,
  option: Option,
  values: readonly string[],
): Promise<{ value: unknown; warnings: string[] }> {
  // Commands announce themselves to their cluster, so they must not find a real one.
  vi.stubEnv('PHXSQL_CONFIG', '/nonexistent');
  vi.spyOn(process, 'cwd').mockReturnValue('/nonexistent');
  vi.spyOn(Date, 'now').mockReturnValue(1_800_000_000_000);
  const write = vi.spyOn(process.stderr, 'write').mockClear().mockReturnValue(true);
  const program = buildProgram();
  let value: unknown;
  const target = all(program).find((each) => nameOf(each) === nameOf(command))!;
  target.action(() => {
    value = target.optsWithGlobals()[option.attributeName()];
  });
  const mandatory = command.options.filter((each) => each.mandatory && each !== option);
  const words = [
    ...nameOf(command).split(' '),
    ...command.registeredArguments.filter(({ required }) => required).map((each) => samplesFor(each)[0]!),
    ...mandatory.map((each) => (each.required ? `${each.long}=${samplesFor(each)[0]}` : each.long!)),
    ...values.flatMap((each) => [option.long!, each]),
  ];
  await program.parseAsync(words, { from: 'user' });
  return { value, warnings: write.mock.calls.map(String).filter((line) => line.includes('more than once')) };
}

it.each(FLAGS)('%s adds up, or keeps its last value with a warning', async (_, command, option) => {
  const [a = '', b = ''] = samplesFor(option, option.defaultValue);
  const { value: first } = await parse(command, option, [a]);
  const { value: last } = await parse(command, option, [b]);
  expect(first).not.toEqual(last);
  expect(Array.isArray(first)).toBe(takesSet(option));
  expect(await parse(command, option, [a, b])).toEqual(
    takesSet(option)
      ? { value: [first, last].flat(), warnings: [] }
      : { value: last, warnings: [expect.stringContaining(`${option.long} was given`)] },
  );
});

it('a flag whose help offers several values takes a set', () => {
  const plural = FLAGS.filter(([, , { flags, description }]) =>
    /<list>|\bthese (?!statements)|commas|repeated|^--table/.test(`${flags} ${description}`),
  );
  expect(plural.map(([name]) => name)).toContain('restore --skip-gtid');
  expect(plural.filter(([, , option]) => !takesSet(option)).map(([name]) => name)).toEqual([]);
});

it('restore skips the transactions of every --skip-gtid', () => {
  const uuid = '3e11fa47-71ca-11e1-9e33-c80aa9429562';
  expect(String(parseSkipped([`${uuid}:3`, `'${uuid}:7-8'`]))).toBe(`${uuid}:3:7-8`);
});

it('verify compares the tables of every --table, and refuses a name that matches none', () => {
  const tables = ['a', 'b', 'c'].map((schema) => ({ schema, name: 't' }));
  expect(tablesNamed(tables, ['a', 'a.t', 'b.t'])).toEqual(tables.slice(0, 2));
  expect(() => tablesNamed(tables, ['x', 'a'])).toThrow('there is no table x');
});

it('import warns of two replacements for one collation', () => {
  const write = vi.spyOn(process.stderr, 'write').mockReturnValue(true);
  expect(
    collationsOf([
      ['a', 'b'],
      ['a', 'c'],
    ]),
  ).toEqual({ a: 'c' });
  expect(write.mock.calls).toEqual([[expect.stringContaining('--collation a=b has no effect')]]);
});
