import { readFile } from 'node:fs/promises';
import { fileURLToPath } from 'node:url';
import type { Plugin } from 'esbuild';

const RULES_FILE = fileURLToPath(new URL('../base/rules.ts', import.meta.url));
const SWITCH = /\bruleHolds\(\s*'[^']+',?\s*\)/g;
const IMPORT = /^import \{ ruleHolds \} from '[^']+';$/m;

/**
 * Compiles the safety switches out of a build. Tests switch rules off (base/rules.ts) to show that each rule is
 * needed. What we ship must not be able to do that, so every `ruleHolds('name')` becomes `true`, and the build fails
 * if anything still imports the switches.
 */
export const withoutRuleSwitches: Plugin = {
  name: 'without-rule-switches',
  setup(build): void {
    build.onLoad({ filter: /\.ts$/ }, async ({ path }) => {
      if (path === RULES_FILE)
        return { errors: [{ text: 'Product code may import only ruleHolds from base/rules.ts.' }] };
      const source = await readFile(path, 'utf8');
      return { contents: source.replace(SWITCH, 'true').replace(IMPORT, ''), loader: 'ts' };
    });
  },
};
