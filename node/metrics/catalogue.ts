/**
 * Every metric a node exports. Names follow Prometheus' conventions (prometheus.io/docs/practices/naming): base units (seconds, bytes), unit
 * last, `_total` of counters. Each process sends its samples under these names, so a name that is not here does not compile.
 */
export type MetricType = 'counter' | 'gauge' | 'histogram';
/** `aggregate`: what becomes of two samples with the same name and labels, as of a node's proxy workers. Default: their sum. */
type Metric = Readonly<{ type: MetricType; help: string; labels?: readonly string[]; aggregate?: 'max' }>;

const counter = (help: string, ...labels: string[]): Metric => ({ type: 'counter', help, labels });
const gauge = (help: string, ...labels: string[]): Metric => ({ type: 'gauge', help, labels });
const histogram = (help: string, ...labels: string[]): Metric => ({ type: 'histogram', help, labels });

export const METRICS = {
  // the node and its processes
  phxsql_build_info: gauge('Always 1; the labels say what runs', 'version', 'mysql', 'cluster', 'node'),
  phxsql_process_up: gauge('1 while the process runs', 'process'),
  phxsql_process_starts_total: counter('Starts of the process since the supervisor began', 'process'),
  phxsql_process_resident_memory_bytes: gauge('Memory of the process that is in RAM', 'process'),
  phxsql_process_cpu_seconds_total: counter('Processor time the process has used', 'process'),
  phxsql_process_event_loop_delay_p99_seconds: {
    ...gauge('99th percentile of the delay of the event loop since it was last asked', 'process'),
    aggregate: 'max',
  },
  phxsql_process_event_loop_delay_max_seconds: {
    ...gauge('Longest delay of the event loop since it was last asked', 'process'),
    aggregate: 'max',
  },
  phxsql_disk_free_bytes: gauge(
    'Free for this user on the disk of data_dir, and of the log store if that has its own',
    'path',
  ),
  phxsql_disk_size_bytes: gauge('Size of the disk of data_dir, and of the log store if that has its own', 'path'),
  phxsql_certificate_expiry_timestamp_seconds: gauge('When a certificate of this node stops being valid', 'use'),

  // who is master
  phxsql_epoch: gauge('Newest epoch this node has applied'),
  phxsql_is_master: gauge('1 while this node is master and serves writes'),
  phxsql_is_replica: gauge('1 while this node serves reads as a healthy slave'),
  phxsql_has_master: gauge('1 while this node knows a master that serves writes'),
  phxsql_failover_duration_seconds: histogram(
    'From the last sign of the master before (release, last renewal, wish to hand over) until this node served writes; by what ended its epoch',
    'cause',
  ),
  phxsql_events_total: counter('Events of the journal since the process began', 'process', 'kind'),

  // consensus
  phxsql_paxos_leader: gauge('1 while this node is the distinguished proposer'),
  phxsql_paxos_voting: gauge('1 while the store of this node has a vote'),
  phxsql_paxos_learner: gauge('1 while this node is a learner, which is meant to have no vote'),
  phxsql_paxos_quorum: gauge('1 while enough voters are connected for something to be chosen'),
  phxsql_paxos_peer_connected: gauge('1 while that peer is connected', 'peer'),
  phxsql_paxos_chosen_index: gauge('Everything up to this instance is known to be chosen'),
  phxsql_paxos_applied_index: gauge('Everything up to this instance is applied'),
  phxsql_paxos_instances_applied_total: counter('Instances applied since the process began'),
  phxsql_paxos_values_refused_total: counter('Chosen values the apply rule refused since the process began'),
  phxsql_paxos_proposals_waiting: gauge('Values proposed here that wait for a slot'),
  phxsql_paxos_proposals_in_flight: gauge('Values proposed here that have a slot and are not applied yet'),
  phxsql_paxos_proposal_duration_seconds: histogram('From proposing a value here until it is applied here'),

  // lease
  phxsql_lease_remaining_seconds: gauge('What this node itself says of its lease; 0 unless it holds it'),
  phxsql_lease_age_seconds: gauge('Since this node first heard of the newest renewal; 0 without an open epoch'),
  phxsql_lease_renewals_total: counter('Renewals applied since the process began'),

  // sync
  phxsql_sync_attached: gauge('1 while sync is attached to the local master'),
  phxsql_sync_commits_waiting: gauge('Transactions of the local master that are not in the log yet'),
  phxsql_sync_oldest_commit_waiting_seconds: gauge('How long the first of those has waited'),
  phxsql_sync_batch_transactions: histogram('Transactions that one append completes'),
  phxsql_sync_ship_duration_seconds: histogram(
    'From the moment mysqld begins to write a transaction to its binlog until its arrival, to a millisecond',
  ),
  phxsql_sync_ack_duration_seconds: histogram('From the arrival of a transaction until it may be acknowledged'),
  phxsql_sync_acked_transactions_total: counter('Transactions of the local master that are in the log'),

  // store
  phxsql_store_size_bytes: gauge('Log on the disk of this node, about'),
  phxsql_store_first_retained_index: gauge('Oldest instance this node can still serve'),
  phxsql_store_cap_bytes: gauge('Beyond it members that need old log are left behind'),
  phxsql_store_write_duration_seconds: histogram('One synced write of the store'),
  phxsql_store_written_bytes_total: counter('Bytes of values written to the store'),

  // replication
  phxsql_log_transactions: gauge('Transactions in the log'),
  phxsql_transactions_applied_total: counter('Transactions applied from the log since the process began'),
  phxsql_replication_lag_seconds: gauge(
    'For how long the MySQL of this node has lacked something this node has applied',
  ),
  phxsql_replication_lag_transactions: gauge('Transactions of the log that MySQL of this node has not executed'),
  phxsql_replication_receiver_running: gauge("1 while MySQL's receiver runs (of a slave)"),
  phxsql_replication_applier_running: gauge("1 while MySQL's appliers run (of a slave)"),
  phxsql_needs_clone: gauge('1 while MySQL of this node can only go on with the data of another one'),
  phxsql_flow_delay_seconds: gauge('Flow control lets this go by between two acks (on the master)'),
  phxsql_failover_predicted_seconds: gauge(
    'Until clients write again if the master dies now (on the master); -1: not known',
  ),
  phxsql_failover_candidate_lag_seconds: gauge(
    'How far the least-lagged candidate is behind (on the master); -1: there is none',
  ),

  // mysqld
  phxsql_mysqld_up: gauge('1 while the mysqld of this node runs'),
  phxsql_mysqld_starts_total: counter('Starts of mysqld since the supervisor began'),
  phxsql_mysqld_resident_memory_bytes: gauge('Memory of mysqld that is in RAM'),

  // proxy
  phxsql_proxy_connections: gauge('Connections of clients now', 'port'),
  phxsql_proxy_waiting: gauge('Connections that wait for a server', 'port'),
  phxsql_proxy_sessions: gauge('Connections with a server now', 'port', 'backend'),
  phxsql_proxy_accepted_total: counter('Connections accepted', 'port'),
  phxsql_proxy_refused_total: counter('Connections that were told no', 'port'),
  phxsql_proxy_cut_total: counter('Sessions cut because their server may no longer be talked to', 'port', 'backend'),
  phxsql_proxy_received_bytes_total: counter('Bytes of clients', 'port'),
  phxsql_proxy_sent_bytes_total: counter('Bytes to clients', 'port'),
  phxsql_proxy_open_duration_seconds: histogram('From accepting a client until a server spoke', 'port'),
} as const satisfies Readonly<Record<`phxsql_${string}`, Metric>>;

export type MetricName = keyof typeof METRICS;
export const METRIC_NAMES = Object.keys(METRICS) as readonly MetricName[];
export const metricOf = (name: MetricName): Metric => METRICS[name];
