// Lists the small changes that Stryker can make in the audited code, and in each other line that enforces a rule.

import { createHash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { Instrumenter } from '@stryker-mutator/instrumenter';
import { transformSync } from 'esbuild';
import { projectFiles } from '../support/project-files.ts';

export const ROOT = join(import.meta.dirname, '../..');

/** These are the parts that ARCHITECTURE.md asks to audit. */
const AUDITED = /^(binlogsvr\/core|sync|agent\/(roles|recovery))\/|^agent\/decide\.ts$/;
/** Such changes mostly alter a message, or remove a whole value and so fail at the first call. */
const LEFT_OUT = ['StringLiteral', 'Regex', 'ObjectLiteral', 'ArrayDeclaration', 'ArrowFunction', 'OptionalChaining'];

export type Mutant = Readonly<{
  /** It stays the same while other lines of the file change. */
  id: string;
  /** Its number in the instrumented code. */
  probe: string;
  file: string;
  line: number;
  /** The offsets of `original` in the file. */
  start: number;
  end: number;
  original: string;
  replacement: string;
}>;

export type Instrumented = Readonly<{
  mutants: readonly Mutant[];
  /** The same code, which counts how often the place of each mutant is reached. */
  files: readonly Readonly<{ name: string; content: string }>[];
}>;

type Position = Readonly<{ line: number; column: number }>;
type Range = Readonly<{ start: Position; end: Position }>;

export const digestOf = (...parts: readonly unknown[]): string =>
  createHash('sha256').update(JSON.stringify(parts)).digest('hex').slice(0, 12);

const ruleLinesOf = (content: string): Range[] =>
  content
    .split('\n')
    .flatMap((text, line) =>
      text.includes("ruleHolds('") ? { start: { line, column: 0 }, end: { line, column: text.length } } : [],
    );

const offsetOf = (lines: readonly string[], { line, column }: Position): number =>
  lines.slice(0, line).reduce((sum, text) => sum + text.length + 1, column);

export async function instrument(): Promise<Instrumented> {
  const sources = projectFiles()
    .filter((name) => name.endsWith('.ts') && !/^test\/|^base\/rules\.ts$/.test(name))
    .sort()
    .map((name) => ({ name, content: readFileSync(join(ROOT, name), 'utf8') }))
    .map((file) => ({ ...file, mutate: AUDITED.test(file.name) || ruleLinesOf(file.content) }))
    .filter(({ mutate }) => mutate === true || mutate.length > 0);
  const silent = new Proxy({} as ConstructorParameters<typeof Instrumenter>[0], { get: () => () => false });
  const options = { plugins: null, legacyDecorators: false, excludedMutations: LEFT_OUT, ignorers: [] };
  const { files, mutants } = await new Instrumenter(silent).instrument(sources, options);
  const byFile = Map.groupBy(mutants, ({ fileName }) => fileName);
  const twins = new Map<string, number>();
  const described = sources.flatMap(({ name: file, content }) => {
    const lines = content.split('\n');
    const made = (byFile.get(file) ?? []).filter(({ status }) => status !== 'Ignored');
    return made.map(({ id: probe, location, replacement }): Mutant => {
      const [start, end] = [offsetOf(lines, location.start), offsetOf(lines, location.end)];
      const original = content.slice(start, end);
      const looks = digestOf(file, lines[location.start.line], original, replacement);
      twins.set(looks, (twins.get(looks) ?? 0) + 1);
      const id = digestOf(looks, twins.get(looks));
      return { id, probe, file, line: location.start.line + 1, start, end, original, replacement };
    });
  });
  return { files, mutants: described };
}

/** Returns the text of the mutant's file with that change. An expression gets parentheses, to keep its precedence. */
export function changed(content: string, { start, end, replacement }: Mutant): string {
  const isExpression = !/^([{;]|case |default:|for |while |do )/.test(replacement);
  const text = content.slice(0, start) + (isExpression ? `(${replacement})` : replacement) + content.slice(end);
  transformSync(text, { loader: 'ts' }); // This throws at a syntax error, which would otherwise count as a catch.
  return text;
}
