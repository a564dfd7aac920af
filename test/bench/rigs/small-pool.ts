import type { TomlTable } from 'smol-toml';
import { LARGE_TABLE, prepare } from '../sysbench.ts';
import { ours, startOurs, withSettings } from './ours.ts';
import { DATABASE, type Rig, type RunningRig, type UpOptions } from './rig.ts';

const POOL_BYTES = 8 * 1024 * 1024;
const TABLE_TO_POOL_MIN = 10;

/** Ours with a table ten times the buffer pool. The pool is small so that the table is quick to load. */
export const smallPool: Rig = {
  name: 'small-pool',
  title: 'PhxSQL with a small buffer pool',
  mayLose: ours.mayLose,
  up: (options) => start(options, {}),
};

export const smallPoolUnbatched: Rig = {
  name: 'small-pool-unbatched',
  title: 'PhxSQL with a small buffer pool, without batching',
  mayLose: ours.mayLose,
  up: (options) => start(options, { replication: { batch_apply: false } }),
};

async function start({ env, settings }: UpOptions, more: Readonly<Record<string, TomlTable>>): Promise<RunningRig> {
  const config = withSettings(settings, { mysqld: { innodb_buffer_pool_size: POOL_BYTES }, ...more });
  const rig = await startOurs({ config, startEnv: env });
  const load = async (): Promise<void> => {
    await prepare(rig.endpoint, LARGE_TABLE);
    await rig.cluster.sql(rig.endpoint, `ANALYZE TABLE ${DATABASE}.sbtest1`);
    const [row] = await rig.cluster.sql<{ ratio: string }>(
      rig.endpoint,
      'SELECT data_length / @@innodb_buffer_pool_size AS ratio FROM information_schema.tables WHERE table_schema = ?',
      [DATABASE],
    );
    if (!(Number(row?.ratio) >= TABLE_TO_POOL_MIN)) {
      throw new Error(`The table is only ${row?.ratio} times the buffer pool.`);
    }
  };
  return { ...rig, tables: LARGE_TABLE, prepare: load };
}
