import { runArchiver } from '../../node/main/archiver.ts';
import { runInternal } from './run-internal.ts';

await runInternal(runArchiver);
