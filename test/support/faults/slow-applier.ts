// Makes transactions take as long on the replicas as a test needs.

import type { TestCluster } from '../cluster.ts';
import { eventually } from '../wait.ts';

/** Flow control is at its longest delay well before this lag. */
const LAG_MS = 4_000;

/** Two transactions, each of which the replicas cannot finish until they are let go. */
export async function twoSlowTransactions(
  cluster: TestCluster,
): Promise<Disposable & Readonly<{ finishFirst(): void }>> {
  const { rw } = await cluster.master();
  const tables = ['slow.first', 'slow.second'];
  const creates = tables.map((table) => `CREATE TABLE IF NOT EXISTS ${table} (id SERIAL PRIMARY KEY)`);
  await cluster.sql(rw, ['CREATE DATABASE IF NOT EXISTS slow', ...creates].join('; '));
  const replicas = await cluster.replicas();
  const [first, second] = [new DisposableStack(), new DisposableStack()];
  using all = new DisposableStack();
  for (const [i, locks] of [all.use(first), all.use(second)].entries()) {
    for (const { id } of replicas) {
      // The agent does not kill the sessions of its own account.
      const session = locks.adopt(await cluster.admin(id), (each) => each.destroy());
      await eventually('the table is locked', () => session.query(`LOCK TABLES ${tables[i]} READ`));
    }
  }
  const untilLag = (ms: number): Promise<number> =>
    eventually(`a lag of ${ms} ms`, async () => {
      const lagMs = (await cluster.status()).flow?.candidateLagMs ?? 0;
      return lagMs >= ms && lagMs;
    });
  await cluster.sql(rw, 'INSERT INTO slow.first VALUES ()');
  // This keeps the two out of one batch.
  const lagMs = await untilLag(500);
  await cluster.sql(rw, 'INSERT INTO slow.second VALUES ()');
  await untilLag(lagMs + LAG_MS);
  return Object.assign(all.move(), { finishFirst: () => first.dispose() });
}
