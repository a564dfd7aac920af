// Runs every command that a message, a remedy or a help text names, as far as its arguments are checked.

import { readFileSync } from 'node:fs';
import { registerHooks } from 'node:module';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { type Command, CommanderError } from 'commander';
import { beforeAll, expect, it, vi } from 'vitest';
import { parseAst } from 'vitest/node';
import { parseAssignments, storedName } from '../../../cli/commands/cluster/setting-names.ts';
import { buildProgram } from '../../../cli/program.ts';
import { nameOf } from '../../../cli/program-common.ts';
import { projectFiles } from '../../support/project-files.ts';

const ROOT = fileURLToPath(new URL('../../..', import.meta.url));
const FILES = projectFiles().filter((file) => !/^(test|examples)\/|\.generated\.ts$/.test(file));
const read = (file: string): string => readFileSync(join(ROOT, file), 'utf8');
/** This stands for a value that the source computes. */
const HOLE = '§';
const BEGINS = 'the work begins';

type Ast = Readonly<{ type?: string; [key: string]: unknown }>;

/** Returns null for anything but a string, a template, or a sum of those. */
function textOf(node: Ast): string | null {
  if (node.type === 'Literal') return typeof node['value'] === 'string' ? node['value'] : null;
  if (node.type === 'TemplateLiteral')
    return (node['quasis'] as { value: { cooked: string } }[]).map(({ value }) => value.cooked).join(HOLE);
  if (node.type !== 'BinaryExpression' || node['operator'] !== '+') return null;
  return [node['left'], node['right']].map((side) => textOf(side as Ast) ?? HOLE).join('');
}

function textsIn(node: unknown, isPartOfSum = false): readonly string[] {
  if (typeof node !== 'object' || node === null) return [];
  const text = textOf(node as Ast);
  const isSum = text !== null && (node as Ast).type === 'BinaryExpression';
  const inner = Object.values(node).flatMap((child) => textsIn(child, isSum));
  return text === null || isPartOfSum ? inner : [text, ...inner];
}

function textsOf(file: string): readonly string[] {
  if (file.endsWith('.ts')) return read(file).includes('phxsql ') ? textsIn(parseAst(read(file), { lang: 'ts' })) : [];
  return /^deploy\/.*(alerts\.yml|NOTES\.txt|\.sh)$/.test(file) ? [read(file)] : [];
}

const all = (command: Command): Command[] => [command, ...command.commands.flatMap(all)];
const PROGRAM = buildProgram();
const PLACEHOLDER = new RegExp(`^(${HOLE}+|[A-Z][A-Z_.]*)$`);

/** Returns the words after `phxsql` of each command. In a sentence, a command ends at the first plain word that it does not take. */
function commandsIn(text: string): readonly (readonly string[])[] {
  const starts = [...text.matchAll(/(?<=(`|[Rr]un |^ {2})|^|[ (])phxsql (?=([a-z§][^\n`]*))/gm)];
  return starts.flatMap(({ 1: before, 2: rest = '' }) => {
    const isCode = before === '`' || before === '  ';
    const words: string[] = [];
    let [command, needsValue] = [PROGRAM, false];
    for (const typed of rest.replace(/ ( |[|<>]).*/, '').match(/'[^']*'|"[^"]*"|\S+/g) ?? []) {
      const bare = isCode ? typed : typed.replace(/[.,;:)"']+$/, '');
      // A value that is glued to a word holds further flags, such as --dir.
      const word = bare.replace(/^(["'])(.*)\1$/, '$2').replace(/(?<=\w)§+$/, '');
      const next = command.commands.find((each) => each.name() === word);
      const mustBeCommand = command.commands.length > 0 && !words.some((each) => each.startsWith('-'));
      if (command === PROGRAM && next === undefined && (before === undefined || word.startsWith(HOLE))) return [];
      if (!(isCode || next || mustBeCommand || needsValue || /^-|[=/§]|^[A-Z\d]+$/.test(word))) break;
      words.push(word);
      command = next ?? command;
      needsValue = command.options.some(({ long, argChoices }) => long === word && argChoices);
      if (bare !== typed) break;
    }
    return [words];
  });
}

/** Returns the command lines that the words may stand for. */
function readingsOf([word, ...rest]: readonly string[], command = PROGRAM): readonly (readonly string[])[] {
  if (word === undefined) return [[]];
  const names = command.commands.map((each) => each.name());
  const choices = PLACEHOLDER.test(word)
    ? ['1', 'mysqld', '', ...names]
    : [word.replace(/=[A-Z]+$/, '=1').replaceAll(HOLE, 'x')];
  return choices.flatMap((choice) => {
    const next = command.commands.find((each) => each.name() === choice) ?? command;
    return readingsOf(rest, next).map((words) => (choice === '' ? words : [choice, ...words]));
  });
}

/** Returns why the command line is refused, or null if its command would begin to work. */
async function refusalOf(line: readonly string[], isOnlyName: boolean): Promise<string | null> {
  const program = buildProgram();
  for (const command of all(program)) command.configureOutput({ writeErr: () => {} });
  let begun = program;
  program.hook('preAction', (_, command) => {
    begun = command;
  });
  const error = await program.parseAsync(line, { from: 'user' }).catch((thrown: unknown) => thrown);
  if (error instanceof CommanderError) return isOnlyName && !/unknown|excess/.test(error.code) ? null : error.message;
  if (error !== BEGINS && error !== program) return String(error);
  try {
    if (nameOf(begun) === 'config set') parseAssignments(begun.args.filter((arg) => arg !== '1'));
    if (nameOf(begun) === 'config unset') begun.args.forEach(storedName);
    return null;
  } catch (refusal) {
    return String(refusal);
  }
}

async function faultsIn(texts: readonly string[]): Promise<readonly string[]> {
  const faults: string[] = [];
  for (const [typed, words] of new Map(texts.flatMap(commandsIn).map((each) => [each.join(' '), each]))) {
    // A text may name a command or a flag without what it needs.
    const isOnlyName = words.every(
      (word) => word.startsWith('--') || all(PROGRAM).some((each) => each.name() === word),
    );
    const refusals: (string | null)[] = [];
    for (const line of readingsOf(words))
      if (!refusals.includes(null)) refusals.push(await refusalOf(line, isOnlyName));
    if (!refusals.includes(null)) faults.push(`phxsql ${typed}: ${refusals[0]}`);
  }
  return faults;
}

/** An action imports the code that does its work only when it runs. That import gets a module that throws instead. */
beforeAll(() => {
  const hooks = registerHooks({
    resolve(specifier, context, next) {
      if (!context.parentURL?.startsWith(new URL('../../../cli/', import.meta.url).href))
        return next(specifier, context);
      const code = specifier.endsWith('/command-note.ts') ? 'export function noteCommand() {}' : `throw '${BEGINS}'`;
      return { url: `data:text/javascript,${code}`, shortCircuit: true };
    },
  });
  for (const stream of [process.stdout, process.stderr]) vi.spyOn(stream, 'write').mockReturnValue(true);
  // A command that changes something would take over Ctrl-C.
  vi.spyOn(process, 'on').mockReturnValue(process);
  return () => {
    hooks.deregister();
    vi.restoreAllMocks();
  };
});

it('every command that the source names is accepted', async () => {
  const texts = FILES.flatMap(textsOf);
  expect(texts.flatMap(commandsIn).length).toBeGreaterThan(500);
  expect(await faultsIn(texts)).toEqual([]);
}, 120_000);

it.each([
  'Run `phxsql member destroy 3`.',
  'First run phxsql frobnicate.',
  'Use phxsql status --frobnicate to see why.',
  'Use phxsql member destroy, and wait.',
  '`phxsql repair §§`',
  '`phxsql events --kind nothing`',
  '`phxsql backup prune --from DIR`',
  '`phxsql config set log.keep_gb=SIZE§`',
  '`phxsql config set sync_binlog=1`',
])('finds the fault in: %s', async (text) => expect(await faultsIn([text])).toHaveLength(1));
