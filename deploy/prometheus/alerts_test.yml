# promtool test rules alerts_test.yml
rule_files:
  - alerts.yml
evaluation_interval: 15s
tests:
  - name: a cluster that is well alerts nobody
    interval: 15s
    input_series:
      - series: 'up{job="phxsql", cluster="c", instance="a"}'
        values: "1x40"
      - series: 'phxsql_is_master{cluster="c", instance="a"}'
        values: "1x40"
      - series: 'phxsql_is_master{cluster="c", instance="b"}'
        values: "0x40"
      - series: 'phxsql_paxos_quorum{cluster="c", instance="a"}'
        values: "1x40"
      - series: 'phxsql_sync_oldest_commit_waiting_seconds{cluster="c", instance="a"}'
        values: "0.01x40"
      - series: 'phxsql_disk_free_bytes{cluster="c", instance="a", path="/d"}'
        values: "50x40"
      - series: 'phxsql_disk_size_bytes{cluster="c", instance="a", path="/d"}'
        values: "100x40"
      - series: 'phxsql_mysqld_starts_total{cluster="c", instance="a"}'
        values: "1x40"
    alert_rule_test:
      - {eval_time: 10m, alertname: PhxsqlNoMaster}
      - {eval_time: 10m, alertname: PhxsqlNodeDown}
      - {eval_time: 10m, alertname: PhxsqlNoQuorum}
      - {eval_time: 10m, alertname: PhxsqlCommitsWait}
      - {eval_time: 10m, alertname: PhxsqlDiskFull}
      - {eval_time: 10m, alertname: PhxsqlMysqldRestarts}
  - name: a node has met another history
    interval: 15s
    input_series:
      - {series: 'phxsql_history_conflict{cluster="c", instance="a"}', values: "0x4 1x4"}
    alert_rule_test:
      - {eval_time: 1m, alertname: PhxsqlTwoHistories}
      - eval_time: 2m
        alertname: PhxsqlTwoHistories
        exp_alerts:
          - exp_labels: {cluster: c, instance: a, severity: critical}
            exp_annotations:
              summary: "a has met another history, or is a copy"
              description: "Some commits may be on only one side. Check that every node runs on its proper disk, and run phxsql status."
  - name: an applier has stopped
    interval: 15s
    input_series:
      - series: 'phxsql_applier_error{cluster="c", instance="a", gtid="u:7", errno="13146"}'
        values: "1x8"
    alert_rule_test:
      - {eval_time: 15s, alertname: PhxsqlApplierStopped}
      - eval_time: 1m
        alertname: PhxsqlApplierStopped
        exp_alerts:
          - exp_labels: {severity: critical, cluster: c, instance: a, gtid: "u:7", errno: "13146"}
            exp_annotations:
              summary: "a cannot apply u:7: MySQL error 13146"
              description: "This node cannot take over until it is past that transaction. phxsql status shows MySQL's message and what to do."
  - name: all nodes are down, so that nobody says there is no master
    interval: 15s
    input_series:
      - series: 'up{job="phxsql", cluster="c", instance="a"}'
        values: "0x8"
      - series: 'up{job="phxsql", cluster="c", instance="b"}'
        values: "0x8"
    alert_rule_test:
      - eval_time: 1m
        alertname: PhxsqlNoMaster
        exp_alerts:
          - exp_labels: {severity: critical, cluster: c}
            exp_annotations:
              summary: "cluster c has had no master for 30 s, so writes are stopped"
              description: "Run phxsql status to see what each node waits for. If no majority of the voters is running, bring one of them back."
  - name: no master
    interval: 15s
    input_series:
      - series: 'phxsql_is_master{cluster="c", instance="a"}'
        values: "1x4 0x10"
      - series: 'phxsql_is_master{cluster="c", instance="b"}'
        values: "0x14"
    alert_rule_test:
      - {eval_time: 1m15s, alertname: PhxsqlNoMaster}
      - eval_time: 2m
        alertname: PhxsqlNoMaster
        exp_alerts:
          - exp_labels: {cluster: c, severity: critical}
            exp_annotations:
              summary: "cluster c has had no master for 30 s, so writes are stopped"
              description: "Run phxsql status to see what each node waits for. If no majority of the voters is running, bring one of them back."
  - name: a master that moves is no alert
    interval: 15s
    input_series:
      - series: 'phxsql_is_master{cluster="c", instance="a"}'
        values: "1x10 0x30"
      - series: 'phxsql_is_master{cluster="c", instance="b"}'
        values: "0x11 1x29"
    alert_rule_test:
      - {eval_time: 3m, alertname: PhxsqlNoMaster}
      - {eval_time: 10m, alertname: PhxsqlNoMaster}
  - name: commits that wait
    interval: 15s
    input_series:
      - series: 'phxsql_sync_oldest_commit_waiting_seconds{cluster="c", instance="a"}'
        values: "0x3 2 4 6 8"
    alert_rule_test:
      - eval_time: 1m30s
        alertname: PhxsqlCommitsWait
        exp_alerts:
          - exp_labels: {cluster: c, instance: a, severity: critical}
            exp_annotations:
              summary: "commits on a have waited for 6s"
              description: "A commit waits until a majority has it on disk. Check phxsql_store_write_duration_seconds on all nodes, and the network."
  - name: a small disk is low, and then writes are refused
    interval: 15s
    input_series:
      - {series: 'phxsql_disk_free_bytes{cluster="c", instance="a", path="/d"}', values: "15x40"}
      - {series: 'phxsql_disk_size_bytes{cluster="c", instance="a", path="/d"}', values: "100x40"}
      - {series: 'phxsql_disk_low{cluster="c", instance="a", path="/d"}', values: "1x40"}
      - {series: 'phxsql_writes_refused{cluster="c", instance="a"}', values: "0x28 1x12"}
    alert_rule_test:
      - {eval_time: 6m, alertname: PhxsqlWritesRefused}
      - eval_time: 6m
        alertname: PhxsqlDiskFull
        exp_alerts:
          - exp_labels: {cluster: c, instance: a, path: /d, severity: warning}
            exp_annotations:
              summary: "15% of the disk of /d on a is free"
              description: "Add space or drop data, before the cluster refuses writes. Run phxsql disk show to see what uses the disk."
      - eval_time: 9m
        alertname: PhxsqlWritesRefused
        exp_alerts:
          - exp_labels: {cluster: c, instance: a, severity: critical}
            exp_annotations:
              summary: "cluster c refuses writes, because disks are nearly full"
              description: "Reads still work. Run phxsql status, which names the full disks and the largest tables."
  - name: a node, its disk, its certificate
    interval: 15s
    input_series:
      - series: 'up{job="phxsql", cluster="c", instance="a"}'
        values: "0x40"
      - series: 'phxsql_disk_free_bytes{cluster="c", instance="b", path="/d"}'
        values: "5x40"
      - series: 'phxsql_disk_size_bytes{cluster="c", instance="b", path="/d"}'
        values: "100x40"
      - series: 'phxsql_certificate_expiry_timestamp_seconds{cluster="c", instance="b", use="mysql"}'
        values: "86400x40"
    alert_rule_test:
      - eval_time: 2m
        alertname: PhxsqlNodeDown
        exp_alerts:
          - exp_labels: {cluster: c, instance: a, job: phxsql, severity: warning}
            exp_annotations:
              summary: "a of cluster c does not answer"
              description: "One more failure may cost the majority. Run phxsql node start, or phxsql member replace if the machine is lost."
      - eval_time: 6m
        alertname: PhxsqlDiskFull
        exp_alerts:
          - exp_labels: {cluster: c, instance: b, path: /d, severity: warning}
            exp_annotations:
              summary: "5% of the disk of /d on b is free"
              description: "Add space or drop data, before the cluster refuses writes. Run phxsql disk show to see what uses the disk."
      - eval_time: 6m
        alertname: PhxsqlCertificateExpires
        exp_alerts:
          - exp_labels: {cluster: c, instance: b, use: mysql, severity: warning}
            exp_annotations:
              summary: "the mysql certificate of b expires in 23h 54m 0s"
              description: "Run phxsql ca rotate, or replace the file if it is a certificate of your own."
  - name: a slave that is behind, a store without a vote; a learner is meant to have none
    interval: 15s
    input_series:
      - series: 'phxsql_replication_lag_seconds{cluster="c", instance="a"}'
        values: "12x40"
      - series: 'phxsql_replication_lag_seconds{cluster="c", instance="b"}'
        values: "12x3 0x37"
      - series: 'phxsql_paxos_voting{cluster="c", instance="a"}'
        values: "0x40"
      - series: 'phxsql_paxos_learner{cluster="c", instance="a"}'
        values: "0x40"
      - series: 'phxsql_paxos_voting{cluster="c", instance="b"}'
        values: "0x40"
      - series: 'phxsql_paxos_learner{cluster="c", instance="b"}'
        values: "1x40"
    alert_rule_test:
      - eval_time: 2m
        alertname: PhxsqlReplicaLag
        exp_alerts:
          - exp_labels: {cluster: c, instance: a, severity: warning}
            exp_annotations:
              summary: "MySQL of a is 12s behind"
              description: "Above [proxy] ro_max_lag_ms it gets no new readers. Run phxsql status. Unless the node is cut off or has just returned, look for a long transaction, a table without a primary key, or a session that holds locks."
      - eval_time: 6m
        alertname: PhxsqlNotVoting
        exp_alerts:
          - exp_labels: {cluster: c, instance: a, severity: warning}
            exp_annotations:
              summary: "the store of a has no vote"
              description: "The node receives the log but does not count towards a majority. Run phxsql status to see why."
  - name: somebody has paused automatic failover
    interval: 15s
    input_series:
      - series: 'phxsql_failover_paused{cluster="c", instance="a"}'
        values: "1x40"
    alert_rule_test:
      - {eval_time: 4m, alertname: PhxsqlFailoverPaused}
      - eval_time: 6m
        alertname: PhxsqlFailoverPaused
        exp_alerts:
          - exp_labels: {cluster: c, severity: warning}
            exp_annotations:
              summary: "automatic failover is paused in cluster c"
              description: "If the master fails, no other node takes over. phxsql status shows who paused it, and phxsql resume ends the pause."
  - name: failovers and restarts
    interval: 1m
    input_series:
      - series: 'phxsql_failover_duration_seconds_count{cluster="c", instance="a", cause="lease_expired"}'
        values: "0x10 1x10 2x10 3x10 4x20"
      - series: 'phxsql_failover_duration_seconds_count{cluster="c", instance="a", cause="switchover"}'
        values: "0+1x60"
      - series: 'phxsql_mysqld_starts_total{cluster="c", instance="a"}'
        values: "1+1x60"
    alert_rule_test:
      - eval_time: 50m
        alertname: PhxsqlFailovers
        exp_alerts:
          - exp_labels: {cluster: c, severity: warning}
            exp_annotations:
              summary: "cluster c changed its master 4 times within an hour, unplanned"
              description: "Run phxsql events to see the reason for each failover."
      - {eval_time: 15m, alertname: PhxsqlFailovers}
  - name: one side without a majority, the other with one
    interval: 15s
    input_series:
      - series: 'phxsql_paxos_quorum{cluster="c", instance="a"}'
        values: "1x3 0x10"
      - series: 'phxsql_paxos_quorum{cluster="c", instance="b"}'
        values: "1x3 0 1x9"
    alert_rule_test:
      - {eval_time: 1m15s, alertname: PhxsqlNoQuorum}
      - eval_time: 2m
        alertname: PhxsqlNoQuorum
        exp_alerts:
          - exp_labels: {cluster: c, instance: a, severity: critical}
            exp_annotations:
              summary: "a sees no majority of cluster c"
              description: "This node cannot commit. Check the network between the nodes, then the nodes themselves (phxsql_paxos_peer_connected)."
  - name: one commit in fifty is slow in cluster c, one in two hundred in d
    interval: 1m
    input_series:
      - series: 'phxsql_sync_ack_duration_seconds_bucket{cluster="c", instance="a", le="0.5"}'
        values: "0+980x20"
      - series: 'phxsql_sync_ack_duration_seconds_bucket{cluster="c", instance="a", le="1"}'
        values: "0+1000x20"
      - series: 'phxsql_sync_ack_duration_seconds_bucket{cluster="c", instance="a", le="+Inf"}'
        values: "0+1000x20"
      - series: 'phxsql_sync_ack_duration_seconds_bucket{cluster="d", instance="a", le="0.5"}'
        values: "0+995x20"
      - series: 'phxsql_sync_ack_duration_seconds_bucket{cluster="d", instance="a", le="1"}'
        values: "0+1000x20"
      - series: 'phxsql_sync_ack_duration_seconds_bucket{cluster="d", instance="a", le="+Inf"}'
        values: "0+1000x20"
    alert_rule_test:
      - {eval_time: 4m, alertname: PhxsqlCommitsSlow}
      - eval_time: 15m
        alertname: PhxsqlCommitsSlow
        exp_alerts:
          - exp_labels: {cluster: c, severity: warning}
            exp_annotations:
              summary: "one commit in a hundred of cluster c waits longer than 750ms"
              description: "Compare phxsql_store_write_duration_seconds of the nodes: the majority is as fast as its slowest disk."
  - name: a failover would take long, a mysqld is not running, one must be cloned from another node; where that passes, nobody is told
    interval: 15s
    input_series:
      - series: 'phxsql_failover_predicted_seconds{cluster="c", instance="a"}'
        values: "45x60"
      - series: 'phxsql_failover_predicted_seconds{cluster="d", instance="a"}'
        values: "45x4 5x56"
      - series: 'phxsql_failover_predicted_seconds{cluster="e", instance="a"}'
        values: "-1x60"
      - series: 'phxsql_failover_predicted_seconds{cluster="f", instance="a"}'
        values: "-1x4 5x56"
      - series: 'phxsql_mysqld_up{cluster="c", instance="a"}'
        values: "0x60"
      - series: 'phxsql_mysqld_up{cluster="c", instance="b"}'
        values: "0x2 1x58"
      - series: 'phxsql_needs_clone{cluster="c", instance="a"}'
        values: "1x60"
      - series: 'phxsql_needs_clone{cluster="c", instance="b"}'
        values: "1x20 0x40"
    alert_rule_test:
      - {eval_time: 1m45s, alertname: PhxsqlFailoverWouldTakeLong}
      - {eval_time: 45s, alertname: PhxsqlMysqldDown}
      - {eval_time: 9m, alertname: PhxsqlNeedsClone}
      - eval_time: 3m
        alertname: PhxsqlFailoverWouldTakeLong
        exp_alerts:
          - exp_labels: {cluster: c, instance: a, severity: warning}
            exp_annotations:
              summary: "if the master of cluster c fails now, writes take 45s to come back"
              description: "No replica that can become master keeps up with the writes. Check the replication lag with phxsql status."
      - {eval_time: 1m45s, alertname: PhxsqlFailoverTimeUnknown}
      - eval_time: 3m
        alertname: PhxsqlFailoverTimeUnknown
        exp_alerts:
          - exp_labels: {cluster: e, instance: a, severity: warning}
            exp_annotations:
              summary: "if the master of cluster e fails now, it is unknown when writes would resume"
              description: "No other node can become master, or all candidates are running a long statement such as ALTER TABLE. Run phxsql status."
      - eval_time: 2m
        alertname: PhxsqlMysqldDown
        exp_alerts:
          - exp_labels: {cluster: c, instance: a, severity: critical}
            exp_annotations:
              summary: "mysqld of a is not running"
              description: "Run phxsql status to see why, and read DATA_DIR/log/mysqld.log."
      - eval_time: 11m
        alertname: PhxsqlNeedsClone
        exp_alerts:
          - exp_labels: {cluster: c, instance: a, severity: warning}
            exp_annotations:
              summary: "MySQL of a must be cloned from another node"
              description: "With [recovery] reprovision = auto the node clones by itself. Run phxsql status to see what prevents that."
  - name: a hold that nears the cap, one that is far from it, and one that was cut off
    interval: 1m
    input_series:
      - {series: 'phxsql_store_cap_bytes{cluster="c", instance="a"}', values: "100x5"}
      - {series: 'phxsql_log_hold_behind_bytes{cluster="c", instance="a", hold="old-server"}', values: "60x5"}
      - {series: 'phxsql_log_hold_cut_off{cluster="c", instance="a", hold="old-server"}', values: "0x5"}
      - {series: 'phxsql_log_hold_behind_bytes{cluster="c", instance="a", hold="archive"}', values: "40x5"}
      - {series: 'phxsql_log_hold_cut_off{cluster="c", instance="a", hold="archive"}', values: "0x5"}
      - {series: 'phxsql_log_hold_behind_bytes{cluster="c", instance="a", hold="cdc"}', values: "90x5"}
      - {series: 'phxsql_log_hold_cut_off{cluster="c", instance="a", hold="cdc"}', values: "1x5"}
    alert_rule_test:
      - eval_time: 3m
        alertname: PhxsqlLogHoldNearCap
        exp_alerts:
          - exp_labels: {cluster: c, hold: "old-server", severity: warning}
            exp_annotations:
              summary: "old-server of cluster c is behind by 60% of the log's cap"
              description: "It is cut off at the cap. Let it catch up, or raise [log] cap_gib."
      - eval_time: 3m
        alertname: PhxsqlLogHoldCutOff
        exp_alerts:
          - exp_labels: {cluster: c, hold: "cdc", severity: critical}
            exp_annotations:
              summary: "log that cdc of cluster c has not read was purged"
              description: "Run phxsql status to see on which nodes. If no node has that log, a consumer needs a new snapshot."
  - name: an archive that is behind and has a gap, a target that fails, and an old backup
    interval: 1m
    input_series:
      - {series: 'phxsql_paxos_quorum{cluster="c", instance="a"}', values: "1x90"}
      - {series: 'phxsql_archive_lag_seconds{cluster="c", instance="a"}', values: "5x10 60x80"}
      - {series: 'phxsql_archive_max_lag_seconds{cluster="c", instance="a"}', values: "10x90"}
      - {series: 'phxsql_archive_failing{cluster="c", instance="a"}', values: "0x10 1x80"}
      - {series: 'phxsql_archive_gap{cluster="c", instance="a"}', values: "0x10 1x80"}
      - {series: 'phxsql_backup_last_timestamp_seconds{cluster="c", instance="a"}', values: "60x90"}
      - {series: 'phxsql_backup_interval_seconds{cluster="c", instance="a"}', values: "600x90"}
    alert_rule_test:
      - {eval_time: 10m, alertname: PhxsqlArchiveBehind}
      - {eval_time: 70m, alertname: PhxsqlBackupOverdue}
      - eval_time: 20m
        alertname: PhxsqlArchiveBehind
        exp_alerts:
          - exp_labels: {cluster: c, severity: critical}
            exp_annotations:
              summary: "the log archive of cluster c is 1m 0s behind"
              description: "A restore would lack the newest commits. Run phxsql status to see why."
      - eval_time: 20m
        alertname: PhxsqlArchiveFailing
        exp_alerts:
          - exp_labels: {cluster: c, instance: a, severity: warning}
            exp_annotations:
              summary: "a cannot use the backup target"
              description: "Run phxsql status to see why."
      - eval_time: 20m
        alertname: PhxsqlArchiveGap
        exp_alerts:
          - exp_labels: {cluster: c, severity: critical}
            exp_annotations:
              summary: "the log archive of cluster c has a gap after the last backup"
              description: "A restore cannot reach the present until there is a new backup. Run phxsql backup create unless one is running."
      - eval_time: 85m
        alertname: PhxsqlBackupOverdue
        exp_alerts:
          - exp_labels: {cluster: c, severity: warning}
            exp_annotations:
              summary: "cluster c has no recent backup"
              description: "Run phxsql events --kind backup to see why the scheduled backups fail."
  - name: nodes that cannot list the target after a restart, and pruning that has failed
    interval: 1m
    input_series:
      - {series: 'phxsql_backup_last_timestamp_seconds{cluster="c", instance="a"}', values: "0x90"}
      - {series: 'phxsql_backup_interval_seconds{cluster="c", instance="a"}', values: "60x90"}
      - {series: 'phxsql_backup_failing{cluster="c", instance="a"}', values: "0x10 1x80"}
    alert_rule_test:
      - {eval_time: 30m, alertname: PhxsqlBackupFailing}
      - eval_time: 45m
        alertname: PhxsqlBackupFailing
        exp_alerts:
          - exp_labels: {cluster: c, instance: a, severity: warning}
            exp_annotations:
              summary: "a scheduled backup on a or the pruning after it has failed, or the backups have vanished"
              description: "Run phxsql status to see why."
      - eval_time: 70m
        alertname: PhxsqlBackupOverdue
        exp_alerts:
          - exp_labels: {cluster: c, severity: warning}
            exp_annotations:
              summary: "cluster c has no recent backup"
              description: "Run phxsql events --kind backup to see why the scheduled backups fail."
  - name: a difference between the nodes that is repaired, and a check that stalls
    interval: 1m
    input_series:
      - series: 'phxsql_check_differences{cluster="c", instance="a"}'
        values: "0x10 1x10 0x100"
      - series: 'phxsql_check_stalled{cluster="c", instance="a"}'
        values: "0x30 1x90"
    alert_rule_test:
      - eval_time: 15m
        alertname: PhxsqlNodesDiffer
        exp_alerts:
          - exp_labels: {cluster: c, severity: critical}
            exp_annotations:
              summary: "the nodes of cluster c have different data"
              description: "Run phxsql status, which names the tables, the nodes and the command that repairs them."
      - eval_time: 30m
        alertname: PhxsqlNodesDiffer
      - eval_time: 60m
        alertname: PhxsqlCheckStalled
      - eval_time: 100m
        alertname: PhxsqlCheckStalled
        exp_alerts:
          - exp_labels: {cluster: c, severity: warning}
            exp_annotations:
              summary: "the nodes of cluster c are not being compared"
              description: "Run phxsql status to see why, and when the last pass ended."
  - name: a node with unlogged writes until they are copied
    interval: 1m
    input_series:
      - series: 'phxsql_unlogged_writes{cluster="c", instance="a"}'
        values: "0x10 1x10 0x10"
    alert_rule_test:
      - eval_time: 15m
        alertname: PhxsqlUnloggedWrites
        exp_alerts:
          - exp_labels: {cluster: c, instance: a, severity: critical}
            exp_annotations:
              summary: "a may hold writes that no other node has"
              description: "Run phxsql status, which says how to copy those writes to all nodes or give them up."
      - eval_time: 25m
        alertname: PhxsqlUnloggedWrites
  - name: a node that cannot read a table until it is re-cloned
    interval: 1m
    input_series:
      - series: 'phxsql_unreadable_tables{cluster="c", instance="a"}'
        values: "0x10 1x10 0x10"
    alert_rule_test:
      - eval_time: 15m
        alertname: PhxsqlTableUnreadable
        exp_alerts:
          - exp_labels: {cluster: c, instance: a, severity: critical}
            exp_annotations:
              summary: "a cannot read some of its tables"
              description: "Run phxsql status, which names the tables and says whether the node repairs itself. Check its disk."
      - eval_time: 30m
        alertname: PhxsqlTableUnreadable
  - name: no pass of the check has ended for two weeks
    interval: 1m
    input_series:
      - series: 'phxsql_check_pass_end_timestamp_seconds{cluster="c", instance="a"}'
        values: "-1209000x30"
    alert_rule_test:
      - eval_time: 5m
        alertname: PhxsqlCheckOverdue
      - eval_time: 20m
        alertname: PhxsqlCheckOverdue
        exp_alerts:
          - exp_labels: {cluster: c, severity: warning}
            exp_annotations:
              summary: "the last comparison of the nodes of cluster c ended 14d 0h 10m 0s ago"
              description: "Run phxsql status. If the pass is only slow, raise max_cpu_percent in [check]."
  - name: a background task keeps failing
    interval: 1m
    input_series:
      - {series: 'phxsql_task_failing{cluster="c", instance="a", task="certificate"}', values: "0x2 1x10"}
    alert_rule_test:
      - {eval_time: 6m, alertname: PhxsqlTaskFailing}
      - eval_time: 9m
        alertname: PhxsqlTaskFailing
        exp_alerts:
          - exp_labels: {cluster: c, instance: a, task: certificate, severity: warning}
            exp_annotations:
              summary: "The background task certificate of a keeps failing"
              description: "Run phxsql status to see the reason."
  - name: processes that are started again and again; three times within an hour may be
    interval: 1m
    input_series:
      - series: 'phxsql_mysqld_starts_total{cluster="c", instance="a"}'
        values: "1x10 2x10 3x10 4x10 5x30"
      - series: 'phxsql_mysqld_starts_total{cluster="c", instance="b"}'
        values: "1x10 2x10 3x10 4x40"
      - series: 'phxsql_process_starts_total{cluster="c", instance="a", process="agent"}'
        values: "1x10 2x10 3x10 4x10 5x30"
      - series: 'phxsql_process_starts_total{cluster="c", instance="a", process="proxy"}'
        values: "1x10 2x10 3x10 4x40"
    alert_rule_test:
      - eval_time: 60m
        alertname: PhxsqlMysqldRestarts
        exp_alerts:
          - exp_labels: {cluster: c, instance: a, severity: warning}
            exp_annotations:
              summary: "mysqld of a was started 4 times within an hour"
              description: "Run phxsql events --node N to see the reason for each restart."
      - eval_time: 60m
        alertname: PhxsqlProcessRestarts
        exp_alerts:
          - exp_labels: {cluster: c, instance: a, process: agent, severity: warning}
            exp_annotations:
              summary: "agent of a was started 4 times within an hour"
              description: "Read its log, DATA_DIR/log/agent.log."
  - name: the old server stops following
    interval: 15s
    input_series:
      - series: 'phxsql_way_back_following{cluster="c", instance="a"}'
        values: "1x3 0x20"
    alert_rule_test:
      - {eval_time: 2m, alertname: PhxsqlWayBackClosed}
      - eval_time: 4m
        alertname: PhxsqlWayBackClosed
        exp_alerts:
          - exp_labels: {severity: warning, cluster: c}
            exp_annotations:
              summary: "the old server no longer follows cluster c"
              description: "Run phxsql status, which says why. The nodes keep the log for that server until phxsql way-back end."
  - name: the source of a standby falls silent
    interval: 15s
    input_series:
      - series: 'phxsql_standby_lag_seconds{cluster="c", instance="a"}'
        values: "0+15x20"
    alert_rule_test:
      - {eval_time: 1m, alertname: PhxsqlStandbyBehind}
      - eval_time: 2m
        alertname: PhxsqlStandbyBehind
        exp_alerts:
          - exp_labels: {severity: warning, cluster: c}
            exp_annotations:
              summary: "standby cluster c may be 2m 0s behind its source"
              description: "Run phxsql status, which says whether it still follows the source."
