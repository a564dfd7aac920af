/** A process of the pool (pool.ts): runs the seeds it is sent, one after the other, and answers with their outcomes. */
import { runSeed, type SeedJob } from './seed.ts';

// Ctrl-C in a terminal reaches the workers too: the parent decides when they end.
process.on('SIGINT', () => {});
process.on('disconnect', () => process.exit(0));
let last = Promise.resolve();
process.on('message', (job: SeedJob) => {
  last = last.then(async () => {
    process.send?.(await runSeed(job));
  });
});
