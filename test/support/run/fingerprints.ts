// Finds the files on which a test depends, and gives them a fingerprint. In doubt, a file counts.

import { hash } from 'node:crypto';
import { readFileSync, statSync } from 'node:fs';
import { dirname, join, matchesGlob } from 'node:path';
import { buildSync } from 'esbuild';

export type Project = Readonly<{
  root: string;
  /** All its files, relative to the root. */
  files: readonly string[];
  /** The tests that are not named *.test.ts. */
  programs: readonly string[];
  /** The patterns of what a module uses without naming it, such as a folder that it lists or an npm script that it runs. */
  alsoUses: Readonly<Record<string, readonly string[]>>;
  /** The patterns of the modules that only list files. Neither they nor those files count. */
  lists: readonly string[];
}>;

/** The end of a path in a string. `${name}.md` gives ".md", with which every page ends. */
const NAME = /[\w./-]*\.(?:ts|md)\b/g;

const isPage = (file: string): boolean => file.endsWith('.md');
const isTestCode = (file: string): boolean => file.startsWith('test/') && file.endsWith('.ts');

/** `named` has what a module imports or names, and `possible` what it may find by an extension or a pattern `**…`. */
type Uses = Readonly<{ named: readonly string[]; possible: readonly string[] }>;

function usesOfModules({ root, files, alsoUses }: Project): ReadonlyMap<string, Uses> {
  // Each module is compiled by itself, which removes its comments and its imports of types.
  const { metafile, outputFiles } = buildSync({
    absWorkingDir: root,
    entryPoints: files.filter((file) => file.endsWith('.ts') && !file.endsWith('.d.ts')),
    outdir: 'out',
    format: 'esm',
    minifyWhitespace: true,
    legalComments: 'none',
    metafile: true,
    write: false,
  });
  const texts = new Map(outputFiles.map(({ path, text }) => [path, text]));
  const optional = files.filter((file) => isPage(file) || file.startsWith('test/'));
  const uses = new Map<string, Uses>();
  for (const [output, { entryPoint: module = '', imports }] of Object.entries(metafile.outputs)) {
    const paths = imports.map(({ path }) => path).filter((path) => path.startsWith('.'));
    // The product names pages in its messages, and does not read them.
    const words =
      isTestCode(module) || module === 'vitest.config.ts' ? texts.get(join(root, output))?.match(NAME) : null;
    const endings = [...new Set(words).difference(new Set(paths))].map((word) => word.replace(/^.*\.\//, '/'));
    const found = (isVague: boolean): string[] => {
      const ends = endings.filter((ending) => /^\.\w+$/.test(ending) === isVague);
      const patterns = (alsoUses[module] ?? []).filter((pattern) => pattern.startsWith('**') === isVague);
      return optional.filter(
        (file) => ends.some((end) => `/${file}`.endsWith(end)) || patterns.some((each) => matchesGlob(file, each)),
      );
    };
    uses.set(module, {
      named: [...paths.map((path) => join(dirname(module), path)), ...found(false)],
      possible: found(true),
    });
  }
  return uses;
}

/**
 * A page counts only for the tests that use it, directly or through other modules. So does a file under test/ whose users
 * are known. Every other file counts for all tests.
 */
export class Fingerprints {
  readonly #root: string;
  readonly #lists: ReadonlySet<string>;
  readonly #hashes = new Map<string, string>();
  readonly #uses: ReadonlyMap<string, Uses>;
  readonly #shared: ReadonlySet<string>;
  readonly #ofShared: string;

  constructor(project: Project) {
    const { root, files, programs, lists } = project;
    this.#root = root;
    this.#lists = new Set(files.filter((file) => lists.some((each) => matchesGlob(file, each))));
    this.#uses = usesOfModules(project);
    const used = new Set([...programs, ...this.#uses.values().flatMap(({ named }) => named)]);
    const isAttributed = (file: string): boolean =>
      isPage(file) || (file.startsWith('test/') && (file.endsWith('.test.ts') || used.has(file)));
    this.#shared = this.#reached(files.filter((file) => !isAttributed(file)));
    this.#ofShared = this.#hash(this.#shared);
  }

  /** Returns what these tests depend on, apart from the files that count for all. */
  inputsOf(...tests: readonly string[]): ReadonlySet<string> {
    return this.#reached(tests).difference(this.#shared);
  }

  of(...tests: readonly string[]): string {
    return hash('sha256', this.#ofShared + this.#hash(this.inputsOf(...tests)));
  }

  #reached(first: readonly string[]): ReadonlySet<string> {
    const reached = new Set(first);
    for (const file of reached) {
      if (this.#lists.has(file)) continue;
      const { named = [], possible = [] } = this.#uses.get(file) ?? {};
      for (const each of [...named, ...possible]) reached.add(each);
    }
    return reached.difference(this.#lists);
  }

  #hash(files: ReadonlySet<string>): string {
    const describe = (file: string): string => {
      const path = join(this.#root, file);
      const stat = statSync(path, { throwIfNoEntry: false });
      return stat?.isFile() ? `${file} ${stat.mode & 0o100} ${hash('sha256', readFileSync(path))}` : file;
    };
    const lines = [...files].sort().map((file) => this.#hashes.getOrInsertComputed(file, describe));
    return hash('sha256', lines.join('\n'));
  }
}
