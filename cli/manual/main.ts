// `npm run manual` writes the generated pages and the example configuration.

import { writeFileSync } from 'node:fs';
import { cliManual } from './cli-md.ts';
import { configManual, exampleConfig } from './config-md.ts';
import { metricsManual } from './metrics-md.ts';
import { statusFields } from './status-fields.ts';
import { statusManual } from './status-md.ts';

const root = new URL('../../', import.meta.url);
writeFileSync(new URL('docs/CONFIG.md', root), configManual());
writeFileSync(new URL('docs/CLI.md', root), cliManual());
writeFileSync(new URL('docs/METRICS.md', root), metricsManual());
writeFileSync(new URL('docs/STATUS.md', root), statusManual(statusFields()));
writeFileSync(new URL('deploy/node.toml', root), exampleConfig());
