/**
 * `node test/evidence/chaos-table.ts [--seeds S,…] [VERDICT.json …]`
 *
 * Prints the tables of recorded chaos runs for docs/TESTING.md, with one column per target. One table covers the runs
 * with all faults, and the other compares PhxSQL with Group Replication. If verdict files are given, it prints a single
 * table of those instead.
 */
import { readFileSync } from 'node:fs';
import { parseArgs } from 'node:util';
import type { Summary } from '../../chaos/run/summary.ts';
import { accountOf, accountsOf, type ChaosAccount, chaosTable, paired } from './chaos-account.ts';
import { recorded } from './recorded.ts';

function tableOf(title: string, accounts: readonly ChaosAccount[]): string {
  const table =
    accounts.length === 0 ? 'no run is recorded' : chaosTable(Map.groupBy(accounts, ({ target }) => target));
  return `${title}:\n\n${table}\n`;
}

const { values, positionals: files } = parseArgs({ options: { seeds: { type: 'string' } }, allowPositionals: true });
if (files.length > 0) {
  const summaries = files.map((file) => JSON.parse(readFileSync(file, 'utf8')) as Summary);
  const columns = Map.groupBy(summaries, ({ header }) => `${header?.target}, seed ${header?.seed}`);
  console.log(chaosTable(new Map([...columns].map(([name, runs]) => [name, runs.map(accountOf)]))));
} else {
  const seeds = values.seeds?.split(',').map(Number);
  const linesOf = (piece: string) => recorded(piece).filter(({ seed }) => seeds?.includes(seed) ?? true);
  console.log(tableOf('All kinds of faults', accountsOf(linesOf('chaos'))));
  const both = accountsOf(paired(linesOf('chaos-common'), linesOf('chaos-group')));
  console.log(tableOf("The same seeds and kinds of faults for us and for MySQL's own group", both));
}
