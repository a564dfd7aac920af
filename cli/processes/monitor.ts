import { runMonitor } from '../../node/main/monitor.ts';
import { runInternal } from './run-internal.ts';

await runInternal(runMonitor);
