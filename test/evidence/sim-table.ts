/**
 * `node test/evidence/sim-table.ts` prints the totals of all recorded simulator runs as a table for docs/TESTING.md.
 */
import { Tally } from '../sim/tally.ts';
import { passedOf, unitsDone } from './next-seed.ts';
import { recorded } from './recorded.ts';
import type { Account } from './sim-piece.ts';

const lines = recorded('sim');
const passed = passedOf(lines);
const counts = new Tally();
let hours = 0;
for (const { detail } of passed) {
  const account = JSON.parse(detail) as Account;
  counts.merge(account.counts);
  hours += account.simulatedHours;
}
const commits = Map.groupBy(passed, ({ commit }) => commit.slice(0, 7));
const failed = new Set(lines.map(({ seed }) => seed)).size - passed.length;
console.log(
  `${unitsDone(lines).toLocaleString('en')} seeds passed, ${hours.toFixed(0)} simulated hours; ${failed} ranges of 5,000 have only ever had a failing seed`,
);
for (const [commit, ranges] of commits) console.log(`at ${commit}: ${unitsDone(ranges).toLocaleString('en')}`);
console.log();
console.log('| what happened in them | times |\n|---|---|');
for (const [what, times] of Object.entries(counts.toJSON())) console.log(`| ${what} | ${times.toLocaleString('en')} |`);
