# Every alert says what to do first. Tested by alerts_test.yml: promtool test rules alerts_test.yml
groups:
  - name: phxsql
    rules:
      - alert: PhxsqlNoMaster
        # If all nodes are down, none of them exports phxsql_is_master.
        expr: max by (cluster) (phxsql_is_master) == 0 or max by (cluster) (up{job="phxsql"}) == 0
        for: 30s
        labels:
          severity: critical
        annotations:
          summary: "cluster {{ $labels.cluster }} has had no master for 30 s, so writes are stopped"
          description: "Run phxsql status to see what each node waits for. If no majority of the voters is running, bring one of them back."
      - alert: PhxsqlNodeDown
        expr: up{job="phxsql"} == 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} of cluster {{ $labels.cluster }} does not answer"
          description: "One more failure may cost the majority. Run phxsql node start, or phxsql member replace if the machine is lost."
      - alert: PhxsqlNoQuorum
        expr: phxsql_paxos_quorum == 0
        for: 30s
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} sees no majority of cluster {{ $labels.cluster }}"
          description: "This node cannot commit. Check the network between the nodes, then the nodes themselves (phxsql_paxos_peer_connected)."
      - alert: PhxsqlApplierStopped
        expr: phxsql_applier_error == 1
        for: 30s
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} cannot apply {{ $labels.gtid }}: MySQL error {{ $labels.errno }}"
          description: "This node cannot take over until it is past that transaction. phxsql status shows MySQL's message and what to do."
      - alert: PhxsqlFailoverPaused
        expr: max by (cluster) (phxsql_failover_paused) == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "automatic failover is paused in cluster {{ $labels.cluster }}"
          description: "If the master fails, no other node takes over. phxsql status shows who paused it, and phxsql resume ends the pause."
      - alert: PhxsqlNotVoting
        expr: phxsql_paxos_voting == 0 unless phxsql_paxos_learner == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "the store of {{ $labels.instance }} has no vote"
          description: "The node receives the log but does not count towards a majority. Run phxsql status to see why."
      - alert: PhxsqlCommitsWait
        expr: phxsql_sync_oldest_commit_waiting_seconds > 1
        for: 15s
        labels:
          severity: critical
        annotations:
          summary: "commits on {{ $labels.instance }} have waited for {{ $value | humanizeDuration }}"
          description: "A commit waits until a majority has it on disk. Check phxsql_store_write_duration_seconds on all nodes, and the network."
      - alert: PhxsqlCommitsSlow
        expr: histogram_quantile(0.99, sum by (cluster, le) (rate(phxsql_sync_ack_duration_seconds_bucket[5m]))) > 0.5
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "one commit in a hundred of cluster {{ $labels.cluster }} waits longer than {{ $value | humanizeDuration }}"
          description: "Compare phxsql_store_write_duration_seconds of the nodes: the majority is as fast as its slowest disk."
      - alert: PhxsqlReplicaLag
        expr: phxsql_replication_lag_seconds > 10
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "MySQL of {{ $labels.instance }} is {{ $value | humanizeDuration }} behind"
          description: "Above [proxy] ro_max_lag_ms it gets no new readers. Run phxsql status. Unless the node is cut off or has just returned, look for a long transaction, a table without a primary key, or a session that holds locks."
      - alert: PhxsqlStandbyBehind
        # The lag also grows while the source is silent or replication has stopped.
        expr: max by (cluster) (phxsql_standby_lag_seconds) > 30
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "standby cluster {{ $labels.cluster }} may be {{ $value | humanizeDuration }} behind its source"
          description: "Run phxsql status, which says whether it still follows the source."
      - alert: PhxsqlWayBackClosed
        expr: min by (cluster) (phxsql_way_back_following) == 0
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "the old server no longer follows cluster {{ $labels.cluster }}"
          description: "Run phxsql status, which says why. The nodes keep the log for that server until phxsql way-back end."
      - alert: PhxsqlFailoverWouldTakeLong
        expr: phxsql_failover_predicted_seconds > 30
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "if the master of cluster {{ $labels.cluster }} fails now, writes take {{ $value | humanizeDuration }} to come back"
          description: "No replica that can become master keeps up with the writes. Check the replication lag with phxsql status."
      - alert: PhxsqlFailoverTimeUnknown
        # The value is -1 if no node could be elected, or if the time that it needs is unknown.
        expr: phxsql_failover_predicted_seconds < 0
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "if the master of cluster {{ $labels.cluster }} fails now, it is unknown when writes would resume"
          description: "No other node can become master, or all candidates are running a long statement such as ALTER TABLE. Run phxsql status."
      - alert: PhxsqlMysqldDown
        expr: phxsql_mysqld_up == 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "mysqld of {{ $labels.instance }} is not running"
          description: "Run phxsql status to see why, and read DATA_DIR/log/mysqld.log."
      - alert: PhxsqlMysqldRestarts
        expr: increase(phxsql_mysqld_starts_total[1h]) > 3
        labels:
          severity: warning
        annotations:
          summary: "mysqld of {{ $labels.instance }} was started {{ $value | humanize }} times within an hour"
          description: "Run phxsql events --node N to see the reason for each restart."
      - alert: PhxsqlTaskFailing
        expr: phxsql_task_failing == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "The background task {{ $labels.task }} of {{ $labels.instance }} keeps failing"
          description: "Run phxsql status to see the reason."
      - alert: PhxsqlProcessRestarts
        expr: increase(phxsql_process_starts_total[1h]) > 3
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.process }} of {{ $labels.instance }} was started {{ $value | humanize }} times within an hour"
          description: "Read its log, DATA_DIR/log/{{ $labels.process }}.log."
      - alert: PhxsqlFailovers
        expr: sum by (cluster) (increase(phxsql_failover_duration_seconds_count{cause!="switchover"}[1h])) > 2
        labels:
          severity: warning
        annotations:
          summary: "cluster {{ $labels.cluster }} changed its master {{ $value | humanize }} times within an hour, unplanned"
          description: "Run phxsql events to see the reason for each failover."
      - alert: PhxsqlNeedsClone
        expr: phxsql_needs_clone == 1
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "MySQL of {{ $labels.instance }} must be cloned from another node"
          description: "With [recovery] reprovision = auto the node clones by itself. Run phxsql status to see what prevents that."
      - alert: PhxsqlTwoHistories
        expr: phxsql_history_conflict == 1
        for: 15s
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} has met another history, or is a copy"
          description: "Some commits may be on only one side. Check that every node runs on its proper disk, and run phxsql status."
      - alert: PhxsqlDiskFull
        expr: phxsql_disk_free_bytes / phxsql_disk_size_bytes < 0.1 or (phxsql_disk_free_bytes / phxsql_disk_size_bytes and phxsql_disk_low == 1)
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $value | humanizePercentage }} of the disk of {{ $labels.path }} on {{ $labels.instance }} is free"
          description: "Add space or drop data, before the cluster refuses writes. Run phxsql disk show to see what uses the disk."
      - alert: PhxsqlWritesRefused
        expr: phxsql_writes_refused == 1
        for: 15s
        labels:
          severity: critical
        annotations:
          summary: "cluster {{ $labels.cluster }} refuses writes, because disks are nearly full"
          description: "Reads still work. Run phxsql status, which names the full disks and the largest tables."
      - alert: PhxsqlLogHoldNearCap
        expr: max by (cluster, hold) ((phxsql_log_hold_behind_bytes and phxsql_log_hold_cut_off == 0) / ignoring (hold) group_left phxsql_store_cap_bytes) >= 0.5
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.hold }} of cluster {{ $labels.cluster }} is behind by {{ $value | humanizePercentage }} of the log's cap"
          description: "It is cut off at the cap. Let it catch up, or raise [log] cap_gib."
      - alert: PhxsqlLogHoldCutOff
        expr: max by (cluster, hold) (phxsql_log_hold_cut_off) == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "log that {{ $labels.hold }} of cluster {{ $labels.cluster }} has not read was purged"
          description: "Run phxsql status to see on which nodes. If no node has that log, a consumer needs a new snapshot."
      - alert: PhxsqlArchiveBehind
        expr: min by (cluster) (phxsql_archive_lag_seconds and phxsql_paxos_quorum == 1) > 2 * max by (cluster) (phxsql_archive_max_lag_seconds)
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "the log archive of cluster {{ $labels.cluster }} is {{ $value | humanizeDuration }} behind"
          description: "A restore would lack the newest commits. Run phxsql status to see why."
      - alert: PhxsqlArchiveFailing
        expr: phxsql_archive_failing == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} cannot use the backup target"
          description: "Run phxsql status to see why."
      - alert: PhxsqlArchiveGap
        expr: min by (cluster) (phxsql_archive_gap) == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "the log archive of cluster {{ $labels.cluster }} has a gap after the last backup"
          description: "A restore cannot reach the present until there is a new backup. Run phxsql backup create unless one is running."
      - alert: PhxsqlBackupFailing
        expr: phxsql_backup_failing == 1
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: "a scheduled backup on {{ $labels.instance }} or the pruning after it has failed, or the backups have vanished"
          description: "Run phxsql status to see why."
      - alert: PhxsqlBackupOverdue
        expr: abs(time() - max by (cluster) (phxsql_backup_last_timestamp_seconds)) > 2 * max by (cluster) (phxsql_backup_interval_seconds > 0)
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: "cluster {{ $labels.cluster }} has no recent backup"
          description: "Run phxsql events --kind backup to see why the scheduled backups fail."
      - alert: PhxsqlNodesDiffer
        expr: max by (cluster) (phxsql_check_differences) > 0
        labels:
          severity: critical
        annotations:
          summary: "the nodes of cluster {{ $labels.cluster }} have different data"
          description: "Run phxsql status, which names the tables, the nodes and the command that repairs them."
      - alert: PhxsqlUnloggedWrites
        expr: phxsql_unlogged_writes == 1
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} may hold writes that no other node has"
          description: "Run phxsql status, which says how to copy those writes to all nodes or give them up."
      - alert: PhxsqlTableUnreadable
        expr: phxsql_unreadable_tables > 0
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} cannot read some of its tables"
          description: "Run phxsql status, which names the tables and says whether the node repairs itself. Check its disk."
      - alert: PhxsqlCheckStalled
        expr: max by (cluster) (phxsql_check_stalled) == 1
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: "the nodes of cluster {{ $labels.cluster }} are not being compared"
          description: "Run phxsql status to see why, and when the last pass ended."
      - alert: PhxsqlCheckOverdue
        expr: time() - max by (cluster) (phxsql_check_pass_end_timestamp_seconds) > 14 * 86400
        labels:
          severity: warning
        annotations:
          summary: "the last comparison of the nodes of cluster {{ $labels.cluster }} ended {{ $value | humanizeDuration }} ago"
          description: "Run phxsql status. If the pass is only slow, raise max_cpu_percent in [check]."
      - alert: PhxsqlCertificateExpires
        expr: phxsql_certificate_expiry_timestamp_seconds - time() < 14 * 86400
        labels:
          severity: warning
        annotations:
          summary: "the {{ $labels.use }} certificate of {{ $labels.instance }} expires in {{ $value | humanizeDuration }}"
          description: "Run phxsql ca rotate, or replace the file if it is a certificate of your own."
