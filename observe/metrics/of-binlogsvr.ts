import type { Binlogsvr } from '../../binlogsvr/binlogsvr.ts';
import type { LogMeters } from '../../binlogsvr/core/meters.ts';
import { GtidSet } from '../../mysql/gtid/gtid-set.ts';
import type { NodeStatus } from '../../proto/binlogsvr-types.ts';
import { behindMsOf, knownLagOf } from '../../proto/view-lag.ts';
import type { Sync } from '../../sync/sync.ts';
import { flag, type Sample } from './measures.ts';
import { checkSamples } from './of-check.ts';
import { consumerSamples } from './of-consumers.ts';

/** The metrics of the process that runs binlogsvr and sync, including this node's position in the log. */
export function binlogsvrSamples(
  { meters, status, replicatedLog }: Pick<Binlogsvr, 'status' | 'replicatedLog'> & Readonly<{ meters: LogMeters }>,
  sync: Pick<Sync, 'meters' | 'status'> | null,
  now: number,
): readonly Sample[] {
  const said = status();
  const { view, peers } = said;
  const { waiting, placed } = meters.queue;
  const isLearner = (view.members ?? []).some(({ node, kind }) => node === view.node && kind === 'learner');
  return [
    { name: 'phxsql_epoch', value: view.epoch },
    { name: 'phxsql_failover_paused', value: flag(Boolean(view.pause)) },
    { name: 'phxsql_overloaded', value: flag(view.agent?.slow === true) },
    { name: 'phxsql_paxos_leader', value: flag(view.leader) },
    { name: 'phxsql_paxos_voting', value: flag(view.voting) },
    { name: 'phxsql_paxos_learner', value: flag(isLearner) },
    { name: 'phxsql_paxos_quorum', value: flag(view.quorum) },
    { name: 'phxsql_history_conflict', value: flag(Boolean(view.history?.trouble || view.history?.others.length)) },
    ...peers.map(
      ({ node, connected }): Sample => ({
        name: 'phxsql_paxos_peer_connected',
        labels: { peer: String(node) },
        value: flag(connected),
      }),
    ),
    { name: 'phxsql_paxos_chosen_index', value: view.chosenIndex },
    { name: 'phxsql_paxos_applied_index', value: view.appliedIndex },
    { name: 'phxsql_paxos_instances_applied_total', value: meters.instances },
    { name: 'phxsql_paxos_values_refused_total', value: meters.refused },
    { name: 'phxsql_paxos_proposals_waiting', value: waiting },
    { name: 'phxsql_paxos_proposals_in_flight', value: placed },
    { name: 'phxsql_paxos_proposal_duration_seconds', histogram: meters.proposed.counted },
    { name: 'phxsql_lease_remaining_seconds', value: view.leaseRemainingMs / 1000 },
    { name: 'phxsql_lease_age_seconds', value: view.open ? replicatedLog.leaseAgeMs / 1000 : 0 },
    { name: 'phxsql_lease_renewals_total', value: meters.renewals },
    { name: 'phxsql_store_write_duration_seconds', histogram: meters.written.counted },
    { name: 'phxsql_store_written_bytes_total', value: meters.writtenBytes },
    { name: 'phxsql_transactions_applied_total', value: meters.transactions },
    { name: 'phxsql_needs_clone', value: flag(view.needsClone !== '') },
    ...storeSamples(said),
    ...replicationSamples(said),
    ...flowSamples(said),
    ...consumerSamples(said),
    ...checkSamples(said),
    ...(sync === null ? [] : syncSamples(sync, now)),
  ];
}

function storeSamples({ purge }: NodeStatus): readonly Sample[] {
  if (purge === null) return [];
  return [
    { name: 'phxsql_store_size_bytes', value: purge.bytes },
    { name: 'phxsql_store_first_retained_index', value: purge.firstRetained },
    { name: 'phxsql_store_cap_bytes', value: purge.capBytes },
  ];
}

function replicationSamples({ view, lagMs }: NodeStatus): readonly Sample[] {
  const log = GtidSet.parse(view.gtidSet);
  const { agent } = view;
  const samples: Sample[] = [{ name: 'phxsql_log_transactions', value: log.count() }];
  if (agent === null) return samples;
  const lacks = log.subtract(GtidSet.parse(agent.gtidExecuted)).count();
  samples.push(
    { name: 'phxsql_replication_lag_seconds', value: behindMsOf({ ...view, lagMs }) / 1000 },
    { name: 'phxsql_replication_lag_known', value: flag(knownLagOf(view) !== null) },
    { name: 'phxsql_replication_lag_transactions', value: lacks },
  );
  if (agent.role === 'master') return samples;
  return [
    ...samples,
    { name: 'phxsql_replication_receiver_running', value: flag(agent.ioRunning) },
    { name: 'phxsql_replication_applier_running', value: flag(agent.sqlRunning) },
  ];
}

function flowSamples({ flow }: NodeStatus): readonly Sample[] {
  if (!flow) return [];
  const seconds = (ms: number): number => (ms < 0 ? -1 : ms / 1000);
  return [
    { name: 'phxsql_flow_delay_seconds', value: flow.delayMs / 1000 },
    { name: 'phxsql_failover_predicted_seconds', value: seconds(flow.predictedFailoverMs) },
    { name: 'phxsql_failover_candidate_lag_seconds', value: seconds(flow.candidateLagMs) },
  ];
}

function syncSamples({ meters, status }: Pick<Sync, 'meters' | 'status'>, now: number): readonly Sample[] {
  const { commits, oldestMs } = meters.waiting(now);
  return [
    { name: 'phxsql_sync_attached', value: flag(status.state === 'attached') },
    { name: 'phxsql_sync_commits_waiting', value: commits },
    { name: 'phxsql_sync_oldest_commit_waiting_seconds', value: oldestMs / 1000 },
    { name: 'phxsql_sync_batch_transactions', histogram: meters.batch.counted },
    { name: 'phxsql_sync_ship_duration_seconds', histogram: meters.shipped.counted },
    { name: 'phxsql_sync_ack_duration_seconds', histogram: meters.seconds.counted },
    { name: 'phxsql_sync_acked_transactions_total', value: status.ackedTransactions },
  ];
}
