// Fills the cache with what the short form of the client tests needs, so that CI can do that beside its first stages.

import { CLIENTS, installWordPress } from './install.ts';

for (const { compiled, install } of CLIENTS) if (!compiled) await install();
await installWordPress();
