import { expect, test } from 'vitest';
import { systemClock } from '../../../../base/system/system-clock.ts';
import { endWorkers } from '../../../../mysqld/applier/end-workers.ts';
import { readWorkers } from '../../../../mysqld/applier/worker-waits.ts';

test('a worker is killed only after the coordinator and all earlier workers, because mysqld could crash', async () => {
  // The coordinator is 1. The workers commit in this order, and 7 ends by itself after 8.
  const order = [8, 7, 9];
  const killed: number[] = [];
  const query = async (sql: string) => {
    if (sql.startsWith('KILL')) killed.push(Number(sql.split(' ')[1]));
    if (sql.includes('replica_sql')) return [{ id: 1 }];
    if (sql.includes('by_worker')) {
      return order.map((id) => ({ name: String(id), thread: killed.includes(1) ? null : id, gtid: `uuid:${id}` }));
    }
    const alive = order.toSorted().filter((id) => !killed.includes(id === 7 ? 8 : id));
    const state = 'Waiting for preceding transaction to commit';
    return sql.includes('replica_worker') ? alive.map((id) => ({ id, thread: id, state })) : [];
  };
  await endWorkers(await readWorkers(query), query, systemClock);
  expect(killed).toEqual([1, 8, 9]);
});
