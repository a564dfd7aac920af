// Runs the first of CI's seeds in one process, and ends at the first failure. The argument is their number.

import { ciJobs } from '../sim/ci-seeds.ts';
import { Pool } from '../sim/pool.ts';

using pool = new Pool(1);
for await (const { seed, world, failure } of pool.run(ciJobs().slice(0, Number(process.argv[2])))) {
  if (failure === null) continue;
  console.log(`seed ${seed} of the world ${world}: ${failure}`);
  process.exitCode = 1;
  break;
}
