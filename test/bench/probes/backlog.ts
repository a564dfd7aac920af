import type { RunningRig, Tables } from '../rigs/rig.ts';
import { LARGE_TABLE, runEvents, USUAL_TABLES } from '../sysbench.ts';

type Backlog = Readonly<{
  title: string;
  workload: string;
  tables: Tables;
  threads: number;
  /** Transactions for each second that a run lasts. */
  perSecond: number;
}>;

/** What the master writes while one of its replicas is stopped. Each transaction changes one row. */
export const BACKLOGS = {
  inserts: { title: 'one-row inserts', workload: 'oltp_insert', tables: USUAL_TABLES, threads: 64, perSecond: 5000 },
  'large-table': {
    title: 'updates of a table ten times the buffer pool',
    workload: 'oltp_update_non_index',
    tables: LARGE_TABLE,
    threads: 64,
    perSecond: 2000,
  },
  'one-row': {
    title: 'updates of one single row',
    workload: 'oltp_update_non_index',
    tables: { count: 1, rows: 1 },
    threads: 4,
    perSecond: 750,
  },
} as const satisfies Record<string, Backlog>;
export type BacklogKind = keyof typeof BACKLOGS;

export type BacklogResult = Readonly<{ transactions: number; ms: number }>;

/** Stops one replica, writes the backlog, and times that replica from its start until it has executed all of it. */
export async function measureBacklog(rig: RunningRig, kind: BacklogKind, seconds: number): Promise<BacklogResult> {
  if (rig.withReplicaStopped === undefined) throw new Error('This set-up has no replica that can be stopped.');
  const { workload, tables, threads, perSecond } = BACKLOGS[kind];
  let transactions = 0;
  const ms = await rig.withReplicaStopped(async () => {
    ({ transactions } = await runEvents(rig.endpoint, workload, tables, threads, perSecond * seconds));
  });
  return { transactions, ms };
}
