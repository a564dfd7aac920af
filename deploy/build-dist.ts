import { cpSync, globSync, mkdirSync, rmSync } from 'node:fs';
import { basename, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { build } from 'esbuild';
import { WITH_MACHINE_CODE } from './machine-code.ts';
import { withoutRuleSwitches } from './rule-switches.ts';

/**
 * `npm run build` bundles the program and its imports into a few files in dist/. A node starts half a dozen processes,
 * and reading several hundred source files took half of their start-up time. The .proto files and the status page are
 * copied as they are, and packages with machine code stay separate. Types are checked by `npm run typecheck`, not here.
 *
 * An argument names another output folder. That one is not emptied first, because processes may be running from it.
 */
const root = fileURLToPath(new URL('..', import.meta.url));
const [, , folder = 'dist'] = process.argv;
const out = join(root, folder, 'cli');

if (folder === 'dist') rmSync(join(root, folder), { recursive: true, force: true });
await build({
  absWorkingDir: root,
  entryPoints: ['cli/main.ts'],
  outdir: out,
  bundle: true,
  // Each command still loads only the code that it needs.
  splitting: true,
  chunkNames: 'part-[hash]',
  format: 'esm',
  platform: 'node',
  target: 'node24',
  external: WITH_MACHINE_CODE,
  legalComments: 'eof',
  logLevel: 'warning',
  plugins: [withoutRuleSwitches],
  // This drops the branches that only run while a rule is switched off.
  minifySyntax: true,
  // Bundled CommonJS packages call require() for Node's own modules.
  banner: {
    js: "import { createRequire as requireFor } from 'node:module'; const require = requireFor(import.meta.url);",
  },
});
mkdirSync(out, { recursive: true });
cpSync(join(root, 'node', 'monitor', 'page'), join(out, 'page'), { recursive: true });
for (const file of globSync('proto/*.proto', { cwd: root })) cpSync(join(root, file), join(out, basename(file)));
