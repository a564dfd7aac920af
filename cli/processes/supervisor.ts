// Runs `phxsql node --config FILE`. With any other argument the command is parsed like all others (program.ts).

import { runNode } from '../commands/node/node.ts';
import { exitOnError } from '../exit.ts';

await exitOnError(() => runNode(process.argv[4] ?? ''));
