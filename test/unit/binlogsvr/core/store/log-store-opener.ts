// A child process of log-store-power.test.ts. It opens the store, tells its parent what it found, and waits to be
// killed. A second argument switches off the rule that what it found must be on disk first.
import { switchOff } from '../../../../../base/rules.ts';
import { SegmentLogStore } from '../../../../../binlogsvr/core/store/log-store.ts';
import { storeOptions } from './log-store-support.ts';

if (process.argv[3] !== undefined) switchOff('found-is-on-disk');
const { report } = await SegmentLogStore.open(storeOptions(process.argv[2] as string));
process.send?.({ durableSeq: report.durableSeq, amnesia: report.amnesia });
setInterval(() => {}, 1000);
