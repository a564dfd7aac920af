import { runProxy } from '../../node/main/proxy.ts';
import { runInternal } from './run-internal.ts';

await runInternal(runProxy);
