import { runManager } from '../local/manager-main.ts';
import { runInternal } from './run-internal.ts';

await runInternal(runManager);
