# Each case compares the complete set of firing alerts.
rule_files: [../helm/naru/alerts.yml]

tests:
  - name: a rolling restart fires nothing, and a lost broker does
    interval: 30s
    input_series:
      - { series: 'up{job="naru",instance="1"}', values: 1 0 1+0x8 0+0x20 }
      - { series: 'up{job="naru",instance="3"}', values: 1+0x30 }
      - { series: 'up{job="other",instance="2"}', values: 0+0x30 }
      - series: kafka_controller_kafkacontroller_fencedbrokercount{job="naru"}
        values: 0 1 0+0x8 1+0x20
      - series: kafka_server_replicamanager_underreplicatedpartitions{job="naru"}
        values: 0 9 9 9 0+0x6 9+0x20
    promql_expr_test:
      - expr: &firing count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 2m
        exp_samples: []
      - expr: *firing
        eval_time: 12m
        exp_samples:
          - { labels: '{alertname="NaruTargetDown"}', value: 1 }
          - { labels: '{alertname="NaruBrokerFenced"}', value: 1 }
          - { labels: '{alertname="NaruUnderReplicated"}', value: 1 }

  - name: a diagnosis is named while automatic demotion is disabled
    interval: 30s
    input_series:
      - series: naru_demotion_warning{job="naru",instance="b2",reason="disk-slow",dir="/a"}
        values: 1+0x3
    alert_rule_test:
      - alertname: NaruDemotionWarning
        eval_time: 1m
        exp_alerts:
          - exp_labels: { severity: warning, job: naru, instance: b2, reason: disk-slow, dir: /a }
            exp_annotations:
              summary: b2 would be demoted (disk-slow /a); see naru cluster health

  - name: a demotion is named across a change of controller, also as the cause of under-replication
    interval: 30s
    input_series:
      - series: naru_broker_demotion{job="naru",instance="2",node_id="2",reason="disk-slow",dir="/a"}
        values: 1 stale
      - series: naru_broker_demotion{job="naru",instance="1",node_id="2",reason="disk-slow",dir="/a"}
        values: _ 1+0x12
      - series: kafka_server_replicamanager_underreplicatedpartitions{job="naru"}
        values: 9+0x13
    alert_rule_test:
      - alertname: NaruBrokerDemoted
        eval_time: 1m
        exp_alerts:
          - exp_labels: { severity: warning, job: naru, node_id: '2', reason: disk-slow, dir: /a }
            exp_annotations:
              summary: Broker 2 is demoted (disk-slow /a); see naru cluster health
      - alertname: NaruUnderReplicated
        eval_time: 6m
        exp_alerts:
          - exp_labels: { severity: warning, job: naru }
            exp_annotations:
              summary: 'Under-replicated partitions: 9; broker 2 is demoted (disk-slow)'

  - name: a full disk, a hung disk and a broken link fire without a demotion, and a short stall does not
    interval: 30s
    input_series:
      - { series: 'naru_log_dir_full{job="naru",dir="/a"}', values: 1+0x5 }
      - { series: 'naru_log_dir_probe_stalled_seconds{job="naru",dir="/b"}', values: 0+30x5 }
      - { series: 'naru_log_dir_probe_stalled_seconds{job="naru",dir="/c"}', values: 2+0x5 }
      - { series: 'naru_unreachable_peers{job="naru"}', values: 1+0x5 }
    promql_expr_test:
      - expr: *firing
        eval_time: 2m
        exp_samples:
          - { labels: '{alertname="NaruDiskNotWritable"}', value: 2 }
          - { labels: '{alertname="NaruPeerUnreachable"}', value: 1 }

  - name: producers that are paced most of the time fire
    interval: 1m
    input_series:
      - { series: 'naru_produce_paced_seconds_total{job="a",instance="1"}', values: 0+50x20 }
      - { series: 'naru_produce_paced_seconds_total{job="a",instance="2"}', values: 0+10x20 }
    promql_expr_test:
      - expr: *firing
        eval_time: 20m
        exp_samples:
          - { labels: '{alertname="NaruProducersPaced"}', value: 1 }

  - name: a wrong clock and a lack of a majority fire, and a brief jump does not
    interval: 30s
    input_series:
      - { series: 'naru_clock_outvoted{job="a",instance="1"}', values: 1+0x5 }
      - { series: 'naru_clock_outvoted{job="a",instance="2"}', values: 0 0 0 0 1 0 }
      - { series: 'naru_clocks_undecided{job="b",instance="1"}', values: 1+0x5 }
      - { series: 'naru_clocks_undecided{job="b",instance="2"}', values: 1+0x5 }
    promql_expr_test:
      - expr: *firing
        eval_time: 2m
        exp_samples:
          - { labels: '{alertname="NaruClockWrong"}', value: 1 }
          - { labels: '{alertname="NaruClocksDisagree"}', value: 1 }

  - name: a voter that stays without its vote fires, and a quick replacement does not
    interval: 30s
    input_series:
      - { series: 'naru_quorum_impaired_voters{job="naru",instance="1"}', values: 0 1 0+0x4 1+0x8 }
      - { series: 'naru_quorum_impaired_voters{job="naru",instance="2"}', values: 0+0x15 }
    promql_expr_test:
      - expr: *firing
        eval_time: 2m
        exp_samples: []
      - expr: *firing
        eval_time: 6m
        exp_samples:
          - { labels: '{alertname="NaruQuorumFaultToleranceReduced"}', value: 1 }

  - name: the loss of every broker is critical
    interval: 1m
    input_series:
      - { series: 'up{job="naru",instance="1"}', values: 1 0+0x5 }
      - { series: 'up{job="naru",instance="2"}', values: 1 0+0x5 }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing",severity="critical"})
        eval_time: 3m
        exp_samples:
          - { labels: '{alertname="NaruAllTargetsDown"}', value: 1 }

  - name: an unavailable cluster is not hidden by a healthy one
    interval: 1m
    input_series:
      - series: kafka_controller_kafkacontroller_activecontrollercount{job="naru-a"}
        values: 0+0x10
      - series: kafka_controller_kafkacontroller_activecontrollercount{job="naru-b"}
        values: 1+0x10
      - series: kafka_controller_kafkacontroller_offlinepartitionscount{job="naru-a"}
        values: 3+0x10
      - series: kafka_server_replicamanager_underminisrpartitioncount{job="naru-a"}
        values: 2+0x10
      - series: kafka_controller_controllerstats_uncleanleaderelections_total{job="naru-a"}
        values: 0 0 1+0x8
      - { series: 'naru_broker_ready{job="naru-a"}', values: 0+0x10 }
    promql_expr_test:
      - expr: *firing
        eval_time: 7m
        exp_samples:
          - { labels: '{alertname="NaruNoActiveController"}', value: 1 }
          - { labels: '{alertname="NaruOfflinePartitions"}', value: 1 }
          - { labels: '{alertname="NaruUnderMinIsr"}', value: 1 }
          - { labels: '{alertname="NaruUncleanElection"}', value: 1 }
          - { labels: '{alertname="NaruBrokerNotReady"}', value: 1 }

  - name: an unclean election before the first scrape of a process fires for ten minutes
    interval: 1m
    input_series:
      - series: kafka_controller_controllerstats_uncleanleaderelections_total{job="naru-new"}
        values: _x15 1+0x20
      - series: kafka_controller_controllerstats_uncleanleaderelections_total{job="naru-restarted"}
        values: 1+0x35
      - { series: 'process_start_time_seconds{job="naru-restarted"}', values: 0+0x14 890+0x20 }
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="NaruUncleanElection"})
        eval_time: 17m
        exp_samples:
          - { labels: '{job="naru-new"}', value: 1 }
          - { labels: '{job="naru-restarted"}', value: 1 }
      - expr: *firing
        eval_time: 27m

  - name: full, failed and slow brokers
    interval: 1m
    input_series:
      - { series: 'naru_log_dir_capacity_bytes{dir="/a"}', values: 100+0x20 }
      - { series: 'naru_log_dir_capacity_bytes{dir="/b"}', values: 100+0x20 }
      - { series: 'naru_log_dir_capacity_bytes{dir="/c"}', values: 100+0x20 }
      - { series: 'naru_log_dir_free_bytes{dir="/a"}', values: 16+0x20 }
      - { series: 'naru_log_dir_free_bytes{dir="/b"}', values: 14+0x20 }
      - { series: 'naru_log_dir_free_bytes{dir="/c"}', values: 4+0x20 }
      - { series: kafka_log_logmanager_offlinelogdirectorycount, values: 1+0x20 }
      - { series: 'naru_fsync_duration_seconds_bucket{kind="journal",le="1"}', values: 0+90x20 }
      - { series: 'naru_fsync_duration_seconds_bucket{kind="journal",le="+Inf"}', values: 0+99x20 }
      - { series: 'naru_event_loop_delay_seconds_bucket{le="0.5"}', values: 0+90x20 }
      - { series: 'naru_event_loop_delay_seconds_bucket{le="+Inf"}', values: 0+99x20 }
      - { series: 'naru_request_errors_total{api="Produce",error="E"}', values: 0+600x20 }
      - { series: 'naru_request_errors_total{api="Metadata",error="F"}', values: 0+600x20 }
      - { series: naru_metrics_dropped_series, values: 1+0x20 }
    promql_expr_test:
      - expr: *firing
        eval_time: 18m
        exp_samples:
          - { labels: '{alertname="NaruDiskLow"}', value: 2 }
          - { labels: '{alertname="NaruDiskAlmostFull"}', value: 1 }
          - { labels: '{alertname="NaruLogDirectoryOffline"}', value: 1 }
          - { labels: '{alertname="NaruSlowFsync"}', value: 1 }
          - { labels: '{alertname="NaruEventLoopDelay"}', value: 1 }
          - { labels: '{alertname="NaruProduceErrors"}', value: 1 }
          - { labels: '{alertname="NaruMetricsDropped"}', value: 1 }

  - name: a slow group lags, a stopped one also stalls, and an idle one does neither
    interval: 1m
    input_series:
      - { series: 'kafka_consumergroup_lag_seconds{consumergroup="slow"}', values: 400+0x20 }
      - { series: 'kafka_consumergroup_current_offset{consumergroup="slow"}', values: 0+5x20 }
      - { series: 'kafka_consumergroup_lag_seconds{consumergroup="stopped"}', values: 0+60x20 }
      - { series: 'kafka_consumergroup_current_offset{consumergroup="stopped"}', values: 7+0x20 }
      - { series: 'kafka_consumergroup_lag_seconds{consumergroup="idle"}', values: 0+0x20 }
      - { series: 'kafka_consumergroup_current_offset{consumergroup="idle"}', values: 7+0x20 }
    promql_expr_test:
      - expr: count by (alertname, consumergroup) (ALERTS{alertstate="firing"})
        eval_time: 18m
        exp_samples:
          - { labels: '{alertname="NaruConsumerLagging",consumergroup="slow"}', value: 1 }
          - { labels: '{alertname="NaruConsumerLagging",consumergroup="stopped"}', value: 1 }
          - { labels: '{alertname="NaruConsumerStalled",consumergroup="stopped"}', value: 1 }

  - name: groups that miss records, whether they stay behind the log or commit past the gap
    interval: 1m
    input_series:
      - { series: 'naru_consumer_group_deleted_offsets{consumergroup="stopped"}', values: 0+0x4 9+0x15 }
      - { series: 'naru_consumer_group_deleted_offsets{consumergroup="late-commit"}', values: 0+0x6 9 9 0+0x11 }
      - { series: 'naru_consumer_group_deleted_offsets{consumergroup="marker"}', values: 0+0x4 1+0x15 }
      - { series: 'kafka_consumergroup_lag_seconds{consumergroup="marker"}', values: 0+0x20 }
      - { series: 'naru_consumer_group_deleted_offsets{consumergroup="one-record"}', values: 0+0x4 1+0x15 }
      - { series: 'kafka_consumergroup_lag_seconds{consumergroup="one-record"}', values: 90+0x4 0+0x15 }
      - { series: 'naru_partition_missed_offset{topic="a",instance="1"}', values: _x5 12+0x15 }
      - { series: 'naru_partition_missed_offset{topic="a",instance="2"}', values: 3+0x20 }
      - { series: 'kafka_consumergroup_current_offset{consumergroup="reset",topic="a"}', values: 10+0x4 90+0x15 }
      - { series: 'kafka_consumergroup_current_offset{consumergroup="ahead",topic="a"}', values: 15+0x4 90+0x15 }
      - { series: 'kafka_consumergroup_current_offset{consumergroup="purging",topic="b"}', values: 0+50x20 }
    promql_expr_test:
      - expr: &missed count by (consumergroup) (ALERTS{alertname="NaruConsumerMissedRecords",alertstate="firing"})
        eval_time: 8m
        exp_samples:
          - { labels: '{consumergroup="stopped"}', value: 1 }
          - { labels: '{consumergroup="one-record"}', value: 1 }
          - { labels: '{consumergroup="reset"}', value: 1 }
      - expr: *missed
        eval_time: 18m
        exp_samples:
          - { labels: '{consumergroup="stopped"}', value: 1 }

  - name: queues that lag, retry, cannot write dead letters or lose records
    interval: 1m
    input_series:
      - { series: 'naru_share_group_age_seconds{sharegroup="stopped"}', values: 0+60x20 }
      - { series: 'naru_share_group_age_seconds{sharegroup="healthy"}', values: 2+0x20 }
      - { series: 'naru_share_group_deliveries_total{sharegroup="healthy"}', values: 0+100x20 }
      - { series: 'naru_share_group_redeliveries_total{sharegroup="healthy"}', values: 0+5x20 }
      - { series: 'naru_share_group_expired_total{sharegroup="healthy"}', values: 3+0x20 }
      - { series: 'naru_share_group_deliveries_total{sharegroup="failing"}', values: 0+100x20 }
      - { series: 'naru_share_group_redeliveries_total{sharegroup="failing"}', values: 0+80x20 }
      - { series: 'naru_share_group_pending_dead_letters{sharegroup="failing"}', values: 4+0x20 }
      - { series: 'naru_share_group_expired_offsets{sharegroup="stopped"}', values: 0+0x15 9+0x4 }
      - { series: 'naru_share_group_expired_offsets{sharegroup="moved",instance="a"}', values: 9+0x12 }
      - { series: 'naru_share_group_expired_offsets{sharegroup="moved",instance="b"}', values: _x14 9+0x6 }
      - { series: 'naru_share_group_expired_total{sharegroup="resumed"}', values: _x15 7+0x5 }
      - { series: 'naru_share_group_discarded_total{sharegroup="unsafe"}', values: _x15 1+0x5 }
      - { series: 'naru_share_group_discarded_total{sharegroup="fixed"}', values: 3+0x20 }
      - { series: naru_share_state_unavailable_partitions, values: 2+0x20 }
    promql_expr_test:
      - expr: count by (alertname, sharegroup) (ALERTS{alertstate="firing"})
        eval_time: 18m
        exp_samples:
          - { labels: '{alertname="NaruQueueLagging",sharegroup="stopped"}', value: 1 }
          - { labels: '{alertname="NaruQueueRedeliveries",sharegroup="failing"}', value: 1 }
          - { labels: '{alertname="NaruQueueStateUnavailable"}', value: 1 }
          - { labels: '{alertname="NaruQueueDeadLettersBlocked",sharegroup="failing"}', value: 1 }
          - { labels: '{alertname="NaruQueueRecordsDiscarded",sharegroup="unsafe"}', value: 1 }
          - { labels: '{alertname="NaruQueueRecordsExpired",sharegroup="stopped"}', value: 1 }
          - { labels: '{alertname="NaruQueueRecordsExpired",sharegroup="resumed"}', value: 1 }

  - name: tiered storage that lags, fails or loses objects
    interval: 1m
    input_series:
      - { series: 'naru_remote_logs{instance="healthy",state="ok"}', values: 3+0x10 }
      - { series: 'naru_remote_logs{instance="healthy",state="paused"}', values: 1+0x10 }
      - { series: 'naru_remote_logs{instance="healthy",state="starting"}', values: 0+0x6 3 0+0x2 }
      - { series: 'naru_remote_logs{instance="healthy",state="missing"}', values: 0+0x10 }
      - { series: 'naru_remote_deletions_failing{instance="denied"}', values: 1+0x10 }
      - { series: 'naru_backups_stale{instance="slow"}', values: 1+0x10 }
      - { series: 'naru_remote_logs{instance="slow",state="lagging"}', values: 1+0x10 }
      - { series: 'naru_remote_store_failing{instance="idle",state="unavailable"}', values: 1+0x10 }
      - { series: 'naru_remote_store_failing{instance="denied",state="misconfigured"}', values: 0+0x10 }
      - { series: 'naru_remote_logs{instance="denied",state="misconfigured"}', values: 1+0x10 }
      - { series: 'naru_remote_logs{instance="unclean",state="recovering"}', values: 1+0x10 }
      - { series: 'naru_remote_logs{instance="lost",state="corrupt"}', values: 0+0x6 1+0x3 }
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 7m
        exp_samples:
          - { labels: '{alertname="NaruRemoteDeletionFailing",instance="denied"}', value: 1 }
          - { labels: '{alertname="NaruBackupsStale",instance="slow"}', value: 1 }
          - { labels: '{alertname="NaruRemoteUploadLagging",instance="slow"}', value: 1 }
          - { labels: '{alertname="NaruRemoteStoreFailing",instance="idle"}', value: 1 }
          - { labels: '{alertname="NaruRemoteStoreFailing",instance="denied"}', value: 1 }
          - { labels: '{alertname="NaruRemoteLogBlocked",instance="unclean"}', value: 1 }
          - { labels: '{alertname="NaruRemoteObjectLost",instance="lost"}', value: 1 }

  - name: damage that is repaired, and damage that stays
    interval: 1m
    input_series:
      - { series: 'naru_damaged_logs{instance="repaired"}', values: 0+0x6 1 0+0x2 }
      - { series: 'naru_damaged_logs{instance="lost"}', values: 1+0x10 }
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 7m
        exp_samples:
          - { labels: '{alertname="NaruLogDamaged",instance="lost"}', value: 1 }

  - name: certificates near and past their end
    interval: 1m
    input_series:
      # Of a year, 20 and 22 days remain. Of a day, 5 and 8 hours.
      - { series: 'naru_certificate_expiry_timestamp_seconds{subject="due"}', values: 1728000+0x10 }
      - { series: 'naru_certificate_lifetime_seconds{subject="due"}', values: 31536000+0x10 }
      - { series: 'naru_certificate_expiry_timestamp_seconds{subject="fine"}', values: 1900800+0x10 }
      - { series: 'naru_certificate_lifetime_seconds{subject="fine"}', values: 31536000+0x10 }
      - { series: 'naru_certificate_expiry_timestamp_seconds{subject="short-due"}', values: 18000+0x10 }
      - { series: 'naru_certificate_lifetime_seconds{subject="short-due"}', values: 86400+0x10 }
      - { series: 'naru_certificate_expiry_timestamp_seconds{subject="short"}', values: 28800+0x10 }
      - { series: 'naru_certificate_lifetime_seconds{subject="short"}', values: 86400+0x10 }
      - { series: 'naru_certificate_expiry_timestamp_seconds{subject="over"}', values: 60+0x10 }
      - { series: 'naru_certificate_lifetime_seconds{subject="over"}', values: 86400+0x10 }
    promql_expr_test:
      - expr: count by (alertname, subject) (ALERTS{alertstate="firing"})
        eval_time: 7m
        exp_samples:
          - { labels: '{alertname="NaruCertificateExpiring",subject="due"}', value: 1 }
          - { labels: '{alertname="NaruCertificateExpiring",subject="short-due"}', value: 1 }
          - { labels: '{alertname="NaruCertificateExpired",subject="over"}', value: 1 }

  - name: producer state near its limit
    interval: 1m
    input_series:
      - { series: 'naru_producer_state_utilization_ratio{instance="1"}', values: 0.7+0x10 }
      - { series: 'naru_producer_state_utilization_ratio{instance="2"}', values: 0.5+0x10 }
    promql_expr_test:
      - expr: *firing
        eval_time: 7m
        exp_samples:
          - { labels: '{alertname="NaruProducerStateHigh"}', value: 1 }

  - name: coordinators that fail or keep loading, unlike one that has loaded
    interval: 1m
    input_series:
      - { series: 'naru_coordinator_partitions{coordinator="group",state="loading"}', values: 1x3 0x6 }
      - { series: 'naru_coordinator_partitions{coordinator="group",state="failed"}', values: 0x3 1x6 }
      - { series: 'naru_coordinator_partitions{coordinator="share",state="loading"}', values: 1x3 0x6 }
      - { series: 'naru_coordinator_partitions{coordinator="share",state="active"}', values: 0x3 1x6 }
    promql_expr_test:
      - expr: count by (alertname, coordinator) (ALERTS{alertstate="firing"})
        eval_time: 7m
        exp_samples:
          - { labels: '{alertname="NaruCoordinatorUnavailable",coordinator="group"}', value: 1 }

  - name: checkpoints that keep failing, unlike one that has recovered
    interval: 1m
    input_series:
      - { series: 'naru_coordinator_failed_checkpoints{coordinator="group"}', values: 2x9 }
      - { series: 'naru_coordinator_failed_checkpoints{coordinator="share"}', values: 1x3 0x6 }
    promql_expr_test:
      - expr: count by (alertname, coordinator) (ALERTS{alertstate="firing"})
        eval_time: 7m
        exp_samples:
          - { labels: '{alertname="NaruCoordinatorCheckpointFailing",coordinator="group"}', value: 1 }

  - name: coordinator memory beyond what idle state takes
    interval: 1m
    input_series:
      - { series: 'naru_coordinator_memory_used_bytes{coordinator="group"}', values: 25+0x15 }
      - { series: 'naru_coordinator_memory_limit_bytes{coordinator="group"}', values: 100+0x15 }
      - { series: 'naru_coordinator_memory_used_bytes{coordinator="share"}', values: 36+0x15 }
      - { series: 'naru_coordinator_memory_limit_bytes{coordinator="share"}', values: 100+0x15 }
    promql_expr_test:
      - expr: count by (alertname, coordinator) (ALERTS{alertstate="firing"})
        eval_time: 12m
        exp_samples:
          - { labels: '{alertname="NaruCoordinatorMemoryHigh",coordinator="share"}', value: 1 }

  - name: failed tasks and queries
    interval: 1m
    input_series:
      - { series: naru_connect_tasks_failed, values: 1+0x10 }
      - { series: naru_sql_failed_queries, values: 1+0x10 }
    promql_expr_test:
      - expr: *firing
        eval_time: 7m
        exp_samples:
          - { labels: '{alertname="NaruConnectTaskFailed"}', value: 1 }
          - { labels: '{alertname="NaruSqlQueryFailed"}', value: 1 }

  - name: a task that retries for long
    interval: 1m
    input_series:
      - { series: 'naru_connect_tasks_retrying{connector="stuck"}', values: 1+0x20 }
      - { series: 'naru_connect_tasks_retrying{connector="recovered"}', values: 1+0x10 0+0x9 }
    promql_expr_test:
      - expr: count by (alertname, connector) (ALERTS{alertstate="firing"})
        eval_time: 17m
        exp_samples:
          - { labels: '{alertname="NaruConnectTaskRetrying",connector="stuck"}', value: 1 }

  - name: a query that skips rows, also before its first scrape, until it has stopped for 10 minutes
    interval: 1m
    input_series:
      - { series: 'naru_sql_query_skipped_rows{query="healthy"}', values: 0+0x20 }
      - { series: 'naru_sql_query_skipped_rows{query="new"}', values: 7+0x20 }
      - { series: 'naru_sql_query_late_rows{query="late"}', values: 0+1x20 }
      - { series: 'naru_sql_query_failed_expressions{query="later"}', values: 0+0x9 1+0x10 }
    promql_expr_test:
      - expr: count by (alertname, query) (ALERTS{alertstate="firing"})
        eval_time: 3m
        exp_samples:
          - { labels: '{alertname="NaruSqlRowsSkipped",query="new"}', value: 1 }
          - { labels: '{alertname="NaruSqlRowsSkipped",query="late"}', value: 1 }
      - expr: count by (alertname, query) (ALERTS{alertstate="firing"})
        eval_time: 15m
        exp_samples:
          - { labels: '{alertname="NaruSqlRowsSkipped",query="late"}', value: 1 }
          - { labels: '{alertname="NaruSqlRowsSkipped",query="later"}', value: 1 }

  - name: a table that is set aside, but not one that is loading
    interval: 1m
    input_series:
      - { series: 'naru_connect_tables{state="set_aside"}', values: 0+0x9 1+0x10 }
      - { series: 'naru_connect_tables{state="loading"}', values: 1+0x20 }
    promql_expr_test:
      - expr: *firing
        eval_time: 9m
        exp_samples: []
      - expr: *firing
        eval_time: 17m
        exp_samples:
          - { labels: '{alertname="NaruConnectTableSetAside"}', value: 1 }

  - name: a table that keeps waiting, but not for a short report
    interval: 1m
    input_series:
      - { series: 'naru_connect_tables{state="waiting"}', values: 1+0x9 0 1+0x20 }
    promql_expr_test:
      - expr: *firing
        eval_time: 20m
        exp_samples: []
      - expr: *firing
        eval_time: 28m
        exp_samples:
          - { labels: '{alertname="NaruConnectTableWaiting"}', value: 1 }

  - name: WAL that stays retained, unlike that of a burst
    interval: 1m
    input_series:
      - { series: 'naru_connect_retained_wal_bytes{connector="stopped"}', values: 0+1e9x20 }
      - { series: 'naru_connect_retained_wal_bytes{connector="busy"}', values: 1e8+0x14 9e9+0x5 }
    promql_expr_test:
      - expr: count by (alertname, connector) (ALERTS{alertstate="firing"})
        eval_time: 18m
        exp_samples:
          - { labels: '{alertname="NaruConnectWalRetained",connector="stopped"}', value: 1 }

  - name: a mirror that falls behind, or whose source is written after a promotion
    interval: 1m
    input_series:
      - { series: 'naru_mirror_lag_seconds{mirror="healthy"}', values: 6+0x20 }
      - { series: 'naru_mirror_offset_age_seconds{mirror="healthy"}', values: 6+0x20 }
      - { series: 'naru_mirror_late_writes{mirror="healthy"}', values: 0+0x20 }
      - { series: 'naru_mirror_lag_seconds{mirror="slow"}', values: 0+60x20 }
      - { series: 'naru_mirror_offset_age_seconds{mirror="slow"}', values: 0+60x20 }
      - { series: 'naru_mirror_lag_seconds{mirror="denied"}', values: 6+0x20 }
      - { series: 'naru_mirror_offset_age_seconds{mirror="denied"}', values: 0+60x20 }
      - { series: 'naru_mirror_late_writes{mirror="promoted"}', values: 0+0x9 1+0x10 }
    promql_expr_test:
      - expr: count by (alertname, mirror) (ALERTS{alertstate="firing"})
        eval_time: 15m
        exp_samples:
          - { labels: '{alertname="NaruMirrorLagging",mirror="slow"}', value: 1 }
          - { labels: '{alertname="NaruMirrorOffsetsStale",mirror="denied"}', value: 1 }
          - { labels: '{alertname="NaruMirrorLateWrites",mirror="promoted"}', value: 1 }

  - name: a mirror that fails or skips records
    interval: 1m
    input_series:
      - { series: 'naru_mirror_failed_partitions{mirror="failed"}', values: 1+0x30 }
      - { series: 'naru_mirror_skipped_offsets_total{mirror="failed"}', values: 0+0x30 }
      - { series: 'naru_mirror_skipped_offsets_total{mirror="overtaken"}', values: 0+0x14 7+0x15 }
      - { series: 'naru_mirror_skipped_offsets_total{mirror="restarted"}', values: _x15 7+0x15 }
    promql_expr_test:
      - expr: &mirrors count by (alertname, mirror) (ALERTS{alertstate="firing"})
        eval_time: 17m
        exp_samples:
          - { labels: '{alertname="NaruMirrorFailed",mirror="failed"}', value: 1 }
          - { labels: '{alertname="NaruMirrorSkippedRecords",mirror="overtaken"}', value: 1 }
          - { labels: '{alertname="NaruMirrorSkippedRecords",mirror="restarted"}', value: 1 }
      - expr: *mirrors
        eval_time: 27m
        exp_samples:
          - { labels: '{alertname="NaruMirrorFailed",mirror="failed"}', value: 1 }
