import { eventually } from '../../support/wait.ts';
import { PeerMysqld, type RunningPeers } from './peer-mysqld.ts';
import { ACCOUNT, ACCOUNT_STATEMENTS, type Rig, type UpOptions } from './rig.ts';

const SOURCE = [
  'plugin_load_add=semisync_source.so',
  'plugin_load_add=semisync_replica.so',
  'rpl_semi_sync_source_wait_point=AFTER_SYNC',
  'rpl_semi_sync_source_timeout=1000000000000000000',
  'rpl_semi_sync_source_wait_for_replica_count=1',
];
const REPLICA = [
  ...SOURCE,
  'rpl_semi_sync_replica_enabled=ON',
  'super_read_only=ON',
  'skip_replica_start=ON',
  'replica_parallel_workers=16',
];
const REPLICATION = { user: 'repl', password: 'repl' } as const;

/** Lossless semi-synchronous replication as its manual describes it. */
export const semiSync: Rig = {
  name: 'semi-sync',
  title: 'semi-sync trio',
  mayLose:
    'acknowledged commits, if the source does not come back: a replica acks what it has written to its relay log, not what is on disk',
  up: (options) => startSemiSync(options),
};

/** The same with the relaxed replica settings that users commonly choose, and as many appliers as ours have. */
export const semiSyncTuned: Rig = {
  name: 'semi-sync-tuned',
  title: 'semi-sync trio, tuned',
  mayLose:
    'the same; and a replica that lost its power is to be rebuilt by hand: its binlog and its tables are not on disk in step',
  up: (options) =>
    startSemiSync(options, {
      relaxed: ['sync_binlog=0', 'innodb_flush_log_at_trx_commit=2'],
      channel: ', REQUIRE_ROW_FORMAT=1, GTID_ONLY=1',
    }),
};

/** `relaxed` holds further settings for the replicas, and `channel` further options for their channels. */
type Variant = Readonly<{ relaxed?: readonly string[]; channel?: string }>;

export async function startSemiSync(
  { env, hosts }: UpOptions,
  { relaxed = [], channel = '' }: Variant = {},
): Promise<RunningPeers> {
  const [source, ...replicas] = await Promise.all([
    PeerMysqld.start(1, SOURCE, env, hosts[0]),
    PeerMysqld.start(2, [...REPLICA, ...relaxed], env, hosts[1]),
    PeerMysqld.start(3, [...REPLICA, ...relaxed], env, hosts[2]),
  ]);
  await source.query(
    `CREATE USER ${REPLICATION.user} IDENTIFIED BY '${REPLICATION.password}'`,
    `GRANT REPLICATION SLAVE ON *.* TO ${REPLICATION.user}`,
  );
  for (const replica of replicas) {
    await replica.follow(source, REPLICATION, channel);
  }
  await source.query('SET GLOBAL rpl_semi_sync_source_enabled=ON');
  await eventually('both replicas are attached', async () => {
    const rows = await source.query<{ Value: string }>("SHOW STATUS LIKE 'Rpl_semi_sync_source_clients'");
    return rows[0]?.Value === '2';
  });
  await source.query(...ACCOUNT_STATEMENTS);
  return {
    servers: [source, ...replicas],
    endpoint: { host: source.host, port: source.port, ...ACCOUNT },
    processes: async () => [
      { role: 'mysqld master', pid: source.pid },
      ...replicas.map(({ pid }) => ({ role: 'mysqld replicas', pid })),
    ],
    catchUp: () => caughtUp(source, replicas),
    withReplicaStopped: async (write) => {
      const [stopped, other] = replicas;
      await stopped.query('STOP REPLICA');
      await write();
      await caughtUp(source, [other]);
      await stopped.query('START REPLICA');
      return caughtUp(source, [stopped]);
    },
    down: async () => {
      await Promise.all([source, ...replicas].map((server) => server.remove()));
    },
  };
}

/** How long `replicas` take to execute what `source` has executed now. */
export async function caughtUp(source: PeerMysqld, replicas: readonly PeerMysqld[]): Promise<number> {
  const gtids = await source.executed();
  const began = performance.now();
  await Promise.all(replicas.map((replica) => replica.waitFor(gtids)));
  return Math.round(performance.now() - began);
}
