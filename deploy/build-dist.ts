import { cpSync, globSync, mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { build, type Plugin } from 'esbuild';
import { ownVocabulary, VOCABULARY_FILE } from '../observe/report/vocabulary.ts';
import { WITH_MACHINE_CODE } from './machine-code.ts';
import { withoutRuleSwitches } from './rule-switches.ts';

/**
 * `npm run build` bundles the program and its imports into dist/. A node starts half a dozen processes, and reading
 * several hundred source files took half of their start-up time. The .proto files and the status page are copied as
 * they are, and packages with machine code stay separate. Types are checked by `npm run typecheck`, not here.
 *
 * An argument names another output folder. That one is not emptied first, because processes may be running from it.
 */
const root = fileURLToPath(new URL('..', import.meta.url));
const [, , folder = 'dist'] = process.argv;
const out = join(root, folder, 'cli');

/** The background processes that cli/main.ts loads. */
const PROCESSES = ['supervisor', 'binlogsvr', 'dumpsql', 'agent', 'proxy', 'monitor', 'archiver', 'manager'];

/**
 * Each background process has a bundle of its own. If it shared its code with the commands, it would load that code in
 * about a hundred pieces.
 */
const withoutProcesses: Plugin = {
  name: 'without-processes',
  setup(build): void {
    build.onResolve({ filter: /^\.\/processes\/\w+\.ts$/ }, ({ path }) => ({
      path: `./${basename(path, '.ts')}.js`,
      external: true,
    }));
  },
};

async function bundle(entry: string, plugins: readonly Plugin[]): Promise<void> {
  await build({
    absWorkingDir: root,
    entryPoints: [entry],
    outdir: out,
    bundle: true,
    // Code that is imported on demand is still loaded only then.
    splitting: true,
    chunkNames: 'part-[hash]',
    format: 'esm',
    platform: 'node',
    target: 'node26',
    external: WITH_MACHINE_CODE,
    legalComments: 'eof',
    logLevel: 'warning',
    plugins: [withoutRuleSwitches, ...plugins],
    // This drops the branches that only run while a rule is switched off.
    minifySyntax: true,
    // Bundled CommonJS packages call require() for Node's own modules.
    banner: {
      js: "import { createRequire as requireFor } from 'node:module'; const require = requireFor(import.meta.url);",
    },
  });
}

if (folder === 'dist') rmSync(join(root, folder), { recursive: true, force: true });
for (const name of PROCESSES) await bundle(`cli/processes/${name}.ts`, []);
await bundle('cli/main.ts', [withoutProcesses]);
mkdirSync(out, { recursive: true });
writeFileSync(join(out, VOCABULARY_FILE), JSON.stringify(ownVocabulary()));
cpSync(join(root, 'observe', 'monitor', 'page'), join(out, 'page'), { recursive: true });
for (const file of globSync('proto/*.proto', { cwd: root })) cpSync(join(root, file), join(out, basename(file)));
