/** A worker process of pool.ts. It runs the seeds that it is sent, one at a time, and sends back their outcomes. */
import { runSeed, type SeedJob } from './seed.ts';

// Ctrl-C in a terminal reaches the workers too, but the parent decides when they exit.
process.on('SIGINT', () => {});
process.on('disconnect', () => process.exit(0));
let last = Promise.resolve();
process.on('message', (job: SeedJob) => {
  last = last.then(async () => {
    process.send?.(await runSeed(job));
  });
});
