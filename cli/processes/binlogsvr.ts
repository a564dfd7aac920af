import { runBinlogsvr } from '../../node/main/binlogsvr.ts';
import { runInternal } from './run-internal.ts';

await runInternal(runBinlogsvr);
