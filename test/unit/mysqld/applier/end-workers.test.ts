import { expect, test } from 'vitest';
import { systemClock } from '../../../../base/system/system-clock.ts';
import { endWorkers } from '../../../../mysqld/applier/end-workers.ts';
import { readWorkers } from '../../../../mysqld/applier/worker-waits.ts';

test('a worker is killed only when all earlier ones have ended, because mysqld could crash otherwise', async () => {
  // Worker 5 is idle, and worker 7 ends by itself after worker 8.
  let alive = [5, 8, 7, 9];
  const killed: number[] = [];
  const query = async (sql: string) => {
    if (!sql.startsWith('KILL')) return alive.map((id) => ({ id, service: 'ON', gtid: id === 5 ? '' : 'uuid:1' }));
    killed.push(Number(sql.split(' ')[1]));
    alive = alive.filter((id) => !killed.includes(id === 7 ? 8 : id));
    return [];
  };
  await endWorkers(await readWorkers(query), query, systemClock);
  expect(killed).toEqual([8, 9]);
});
