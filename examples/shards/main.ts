/**
 * Runs two clusters of three nodes as shards behind Apache ShardingSphere-Proxy, until Ctrl-C:
 *
 *   npm run example:shards [-- --check] [--port-offset 7000]
 *
 * With --check it tests itself instead, and exits with status 0 or 1. See docs/SCALING.md.
 */
import { parseArgs } from 'node:util';
import { reasonOf } from '../../base/errors.ts';
import { checkFailover } from './check-failover.ts';
import { checkPlacement, checkQueries, checkReads, loadUnsharded } from './check-queries.ts';
import { LocalShards, phxsql } from './local-shards.ts';

async function check(local: LocalShards): Promise<void> {
  const ok = (text: string): void => console.log(`ok: ${text}`);
  await loadUnsharded(local);
  await checkPlacement(local);
  ok('Each row is on the shard that its key names, and both shards have the copied table.');
  for (const kind of await checkQueries(local)) ok(`The engine and one MySQL give the same result for ${kind}.`);
  await checkReads(local);
  ok('Reads go to replicas, except inside a transaction.');
  for (const [i, shard] of local.shards.entries()) {
    const victim = i === 0 ? 'mysqld' : 'node';
    const { transfers, failed, gapMs, writesElsewhere } = await checkFailover(local, shard, victim);
    const load = `${transfers} XA transfers were acknowledged and ${failed} failed`;
    ok(`The master's ${victim} of shard ${shard.name} was killed. ${load}.`);
    ok('The total is right, no acknowledged transfer is lost, and no transaction is left prepared.');
    ok(
      `The other shard committed ${writesElsewhere} transactions in the ${Math.round(gapMs)} ms without XA transfers.`,
    );
  }
  console.log('All checks passed.');
}

/** Prints how to connect, and never returns. */
async function serve({ login, file, home }: LocalShards): Promise<void> {
  console.log(await phxsql('shards', 'status', file));
  console.log(`The engine listens on 127.0.0.1:${login.port}. Connect as ${login.user}, with the password in`);
  console.log(`${home}/shop.password:\n`);
  const client = `mariadb -h 127.0.0.1 -P ${login.port} -u ${login.user} ${login.database}`;
  console.log(`  MYSQL_PWD=$(cat ${home}/shop.password) ${client}`);
  console.log(`  phxsql shards status ${file}\n`);
  console.log('Ctrl-C stops everything and deletes the data.');
  await new Promise(() => {});
}

async function main(): Promise<void> {
  const { values: flags } = parseArgs({
    options: { check: { type: 'boolean', default: false }, 'port-offset': { type: 'string', default: '7000' } },
  });
  if (!/^\d{1,5}$/.test(flags['port-offset'])) throw new Error('--port-offset must be a whole number.');
  const interrupted = new Promise<'interrupted'>((resolve) => {
    for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(signal, () => resolve('interrupted'));
  });
  await using local = new LocalShards(['a', 'b'], Number(flags['port-offset']));
  console.error(`Starting two clusters and the engine in ${local.home}.`);
  const work = local.start().then(() => (flags.check ? check(local) : serve(local)));
  const end = await Promise.race([work, interrupted]);
  if (end === 'interrupted' && flags.check) throw new Error('The check was interrupted.');
}

try {
  await main();
  process.exit(0);
} catch (error) {
  console.error(`FAILED: ${reasonOf(error instanceof SuppressedError ? error.suppressed : error)}`);
  process.exit(1);
}
