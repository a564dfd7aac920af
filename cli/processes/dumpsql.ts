import { runDumpsql } from '../../node/main/dumpsql.ts';
import { runInternal } from './run-internal.ts';

await runInternal(runDumpsql);
