import type { Command } from 'commander';
import { afterEach, expect, it, vi } from 'vitest';
import type { MysqlInstall } from '../../../base/mysql-install.ts';
import { usableSettings, withNeededSettings } from '../../../cli/commands/cluster/init-settings.ts';
import { IGNORED_FLAGS, warnIfGiven } from '../../../cli/ignored-flags.ts';
import { buildProgram } from '../../../cli/program.ts';
import { nameOf } from '../../../cli/program-common.ts';

const all = (command: Command): Command[] => [command, ...command.commands.flatMap(all)];

afterEach(() => {
  vi.restoreAllMocks();
  vi.unstubAllEnvs();
});

/** Parses `line`, runs `action` in place of the command, and returns the warnings. */
async function warningsOf(line: string, action = (): void => {}): Promise<readonly string[]> {
  const write = vi.spyOn(process.stderr, 'write').mockReturnValue(true);
  const program = buildProgram();
  for (const command of all(program)) if (command.commands.length === 0) command.action(action);
  await program.parseAsync(line.split(' '), { from: 'user' });
  return write.mock.calls.map(([text]) => String(text).replace(/^warning: (.*)\.\n$/, '$1'));
}

it.each<[string, ...string[]]>([
  ['status --dir d --config c', '--dir has no effect with --config'],
  ['node restart --dir d --config c', '--dir has no effect with --config'],
  ['cluster start --json', '--json has no effect without --detach'],
  ['config check --timeout 5', '--timeout has no effect on phxsql config check'],
  ['init --adopt --data-dir d', '--data-dir has no effect without --hosts'],
  ['init --follow u --config c --settings s', '--settings has no effect with --config'],
  ['init --hosts a --config c --settings s', '--config has no effect with --hosts'],
  ['verify --load 1 --load 2', '--load was given more than once, and only the last value counts'],
  ['sql -e a --execute b', '--execute was given more than once, and only the last value counts'],
  ['status --config c'],
  ['status --dir d --dir d'],
  ['cluster start --detach --json --timeout 5'],
  ['init --follow u --settings s'],
  ['restore --table a --table b --scratch s'],
  ['import f --dry-run --collation a=b --collation c=d'],
  ['events --kind election failover'],
])('phxsql %s', async (line, ...warnings) => expect(await warningsOf(line)).toEqual(warnings));

it.each<[string, ...string[]]>([
  ['member remove 2 --delete-data', '--delete-data has no effect with --config'],
  ['backup list --from t'],
  ['status --dir d'],
])('phxsql %s with PHXSQL_CONFIG', async (line, ...warnings) => {
  vi.stubEnv('PHXSQL_CONFIG', 'c');
  expect(await warningsOf(line)).toEqual(warnings);
});

it('a command warns of a flag that was typed, but not of a default', async () => {
  const action = (): void => warnIfGiven(['--finish', '--timeout'], 'here');
  expect(await warningsOf('ca rotate --finish', action)).toEqual(['--finish has no effect here']);
});

it('the rules name only commands and flags that exist', () => {
  const known = all(buildProgram()).flatMap((each) => each.options.map(({ long }) => `${nameOf(each)} ${long}`));
  const named = Object.entries(IGNORED_FLAGS).flatMap(([name, rules]) =>
    rules.flatMap((rule) => Object.values(rule).flat()).map((flag) => `${name} ${flag}`),
  );
  expect(named.filter((each) => !known.includes(each))).toEqual([]);
});

it('init goes on with a warning if it cannot read its settings', async () => {
  const write = vi.spyOn(process.stderr, 'write').mockReturnValue(true);
  expect(await usableSettings('missing.cnf', {} as MysqlInstall)).toEqual({});
  expect(write.mock.calls).toEqual([[expect.stringMatching(/--settings has no effect.*does not exist/s)]]);
});

it('init keeps the given settings, except those that contradict the data', () => {
  const write = vi.spyOn(process.stderr, 'write').mockReturnValue(true);
  const given = { log: { keep_hours: 1 }, mysqld: { 'lower-case-table-names': 0, max_connections: 77 } };
  expect(withNeededSettings(given, { mysqld: { lower_case_table_names: '1' } })).toEqual({
    log: { keep_hours: 1 },
    mysqld: { lower_case_table_names: '1', max_connections: 77 },
  });
  expect(write.mock.calls).toEqual([[expect.stringContaining('lower-case-table-names of --settings has no effect')]]);
});
