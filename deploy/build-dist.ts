import { cpSync, globSync, mkdirSync, rmSync } from 'node:fs';
import { basename, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { build } from 'esbuild';
import { WITH_MACHINE_CODE } from './machine-code.ts';
import { withoutRuleSwitches } from './rule-switches.ts';

/**
 * Makes dist/: the program with all it imports in few files, since a node starts half a dozen processes, and reading some hundred files
 * was half of what each costs to start; and beside it what is read as it is: .proto files, the status page. What brings machine code
 * stays a package of its own. `npm run build`; types are checked by `npm run typecheck`. An argument names another folder
 * than dist/, in which what is there stays: processes may run it.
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
  // Each command still loads what it needs only.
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
  // Packages that are CommonJS ask for Node's own modules.
  banner: {
    js: "import { createRequire as requireFor } from 'node:module'; const require = requireFor(import.meta.url);",
  },
});
mkdirSync(out, { recursive: true });
cpSync(join(root, 'node', 'monitor', 'page'), join(out, 'page'), { recursive: true });
for (const file of globSync('proto/*.proto', { cwd: root })) cpSync(join(root, file), join(out, basename(file)));
