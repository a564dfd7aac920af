import { writeFileSync } from 'node:fs';
import { cliManual } from './cli-md.ts';
import { configManual, exampleConfig } from './config-md.ts';

/** `npm run manual` writes the generated pages and the example configuration. */
const root = new URL('../../', import.meta.url);
writeFileSync(new URL('docs/CONFIG.md', root), configManual());
writeFileSync(new URL('docs/CLI.md', root), cliManual());
writeFileSync(new URL('deploy/node.toml', root), exampleConfig());
