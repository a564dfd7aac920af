import type { Command } from 'commander';
import { expect, it } from 'vitest';
import { buildProgram } from '../../../cli/program.ts';
import { nodeNumber, pastTime } from '../../../cli/program-flags.ts';

const NOW = Date.UTC(2026, 5, 1, 12);
const all = (command: Command): Command[] => [command, ...command.commands.flatMap(all)];

it.each([
  ['90', '2026-06-01T11:58:30.000Z'],
  ['12h', '2026-06-01T00:00:00.000Z'],
  ['2026-01-31', '2026-01-31T00:00:00.000Z'],
  ['2026-01-31 14:00', '2026-01-31T14:00:00.000Z'],
  ['2026-01-31 14:00:05.123Z', '2026-01-31T14:00:05.123Z'],
  ['2026-01-31T14:00:05+02:00', '2026-01-31T12:00:05.000Z'],
  ['2026-01-31 14:00 -0530', '2026-01-31T19:30:00.000Z'],
])('--since %s is %s', (text, time) => expect(new Date(pastTime(text, NOW)).toISOString()).toBe(time));

it.each(['', 'yesterday', '2026-02-30', '2026-13-01', '2026-01-31 25:00', '31.1.2026', '2026-06-02'])(
  '--since refuses "%s"',
  (text) => expect(() => pastTime(text, NOW)).toThrow(/Give a duration|in the future/),
);

it('every argument that names a node takes node-2 as well as 2', () => {
  const parsers = all(buildProgram())
    .flatMap((command) => [...command.registeredArguments, ...command.options])
    .filter((each) => ['node', 'by'].includes(each.name()));
  expect(parsers.length).toBeGreaterThan(12);
  for (const { parseArg } of parsers) expect(parseArg?.('node-2', undefined)).toBe(2);
  expect(() => nodeNumber('db2')).toThrow(/such as 2 or node-2/);
});

it('no help text uses a term of the protocol, or calls a replica a slave', () => {
  const lines = all(buildProgram()).flatMap((command) => {
    let help = '';
    command.configureOutput({ writeOut: (text) => (help += text) }).outputHelp();
    return help.split('\n');
  });
  expect(lines.filter((line) => /\b(epoch|instance|ballot|slave)s?\b/.test(line))).toEqual([]);
});
