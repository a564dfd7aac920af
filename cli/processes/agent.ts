import { runAgent } from '../../node/main/agent.ts';
import { runInternal } from './run-internal.ts';

await runInternal(runAgent);
