# Prometheus alerting rules. The brokers of one cluster must share a `job` label that contains
# "naru". The Helm chart adds a selector to each metric whose name starts with naru_, kafka_ or
# process_. To test changes: promtool test rules deploy/monitoring/alerts.test.yml
groups:
  - name: naru-cluster
    rules:
      - alert: NaruTargetDown
        expr: up{job=~".*naru.*"} == 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.instance }} cannot be scraped'

      # The other critical alerts need a broker that reports.
      - alert: NaruAllTargetsDown
        expr: max by (job) (up{job=~".*naru.*"}) == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: 'No target of {{ $labels.job }} can be scraped'

      - alert: NaruBrokerFenced
        expr: max by (job) (kafka_controller_kafkacontroller_fencedbrokercount) > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: 'Fenced brokers: {{ $value }}'

      - alert: NaruBrokerDemoted
        expr: max by (job, node_id, reason, dir) (naru_broker_demotion) > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: 'Broker {{ $labels.node_id }} is demoted ({{ $labels.reason }}{{ with $labels.dir }} {{ . }}{{ end }}); see naru cluster health'

      - alert: NaruDemotionWarning
        expr: naru_demotion_warning > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.instance }} would be demoted ({{ $labels.reason }}{{ with $labels.dir }} {{ . }}{{ end }}); see naru cluster health'

      - alert: NaruBrokerNotReady
        expr: naru_broker_ready == 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.instance }} is running but not ready'

      - alert: NaruNoActiveController
        expr: sum by (job) (kafka_controller_kafkacontroller_activecontrollercount) != 1
        for: 30s
        labels: { severity: critical }
        annotations:
          summary: 'The cluster has {{ $value }} active controllers instead of 1'

      - alert: NaruQuorumFaultToleranceReduced
        expr: max by (job) (naru_quorum_impaired_voters) > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: 'Voters that cannot vote: {{ $value }}; see docs/guides/RECOVERY.md'

      - alert: NaruOfflinePartitions
        expr: max by (job) (kafka_controller_kafkacontroller_offlinepartitionscount) > 0
        for: 30s
        labels: { severity: critical }
        annotations:
          summary: 'Partitions without a leader: {{ $value }}'

      - alert: NaruUnderMinIsr
        expr: sum by (job) (kafka_server_replicamanager_underminisrpartitioncount) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: 'Partitions that reject writes with acks=all: {{ $value }}'

      - alert: NaruUnderReplicated
        expr: sum by (job) (kafka_server_replicamanager_underreplicatedpartitions) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: 'Under-replicated partitions: {{ $value }}{{ range printf "naru_broker_demotion{job=%q}" $labels.job | query }}; broker {{ .Labels.node_id }} is demoted ({{ .Labels.reason }}){{ end }}'

      - alert: NaruProducersPaced
        expr: rate(naru_produce_paced_seconds_total[5m]) > 0.5
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.instance }} slows producers down to the speed of replication; see naru cluster health'

      - alert: NaruUncleanElection
        # increase() misses an election before the first scrape, as after a restart of the cluster.
        # The other terms find a counter above 0 in a new process or a new series.
        expr: |
          sum by (job) (
            increase(kafka_controller_controllerstats_uncleanleaderelections_total[10m]) > 0
            or (
              kafka_controller_controllerstats_uncleanleaderelections_total > 0
              and on (job, instance) time() - process_start_time_seconds < 600
            )
            or (
              kafka_controller_controllerstats_uncleanleaderelections_total > 0
              unless kafka_controller_controllerstats_uncleanleaderelections_total offset 10m
            )
          )
        labels: { severity: critical }
        annotations:
          summary: 'An unclean leader election may have lost records'

  - name: naru-brokers
    rules:
      - alert: NaruLogDirectoryOffline
        expr: kafka_log_logmanager_offlinelogdirectorycount > 0
        labels: { severity: critical }
        annotations:
          summary: '{{ $labels.instance }} has a failed log directory'

      - alert: NaruDiskLow
        expr: naru_log_dir_free_bytes / naru_log_dir_capacity_bytes < 0.15
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.dir }} on {{ $labels.instance }} has less than 15% free'

      - alert: NaruDiskAlmostFull
        expr: naru_log_dir_free_bytes / naru_log_dir_capacity_bytes < 0.05
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: '{{ $labels.dir }} on {{ $labels.instance }} has less than 5% free'

      # Unlike NaruBrokerDemoted, the next two also fire if all brokers share the fault.
      - alert: NaruDiskNotWritable
        expr: naru_log_dir_full > 0 or naru_log_dir_probe_stalled_seconds >= 4
        for: 30s
        labels: { severity: critical }
        annotations:
          summary: '{{ $labels.dir }} on {{ $labels.instance }} is full or hangs'

      - alert: NaruLogDamaged
        expr: naru_damaged_logs > 0
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: '{{ $labels.instance }} cannot repair a damaged log; run naru cluster health'

      - alert: NaruClockWrong
        expr: naru_clock_outvoted > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.instance }} has a wrong clock, and deletes nothing by time; see naru cluster health'

      - alert: NaruClocksDisagree
        expr: max by (job) (naru_clocks_undecided) > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: 'The clocks of the brokers have no majority; see naru cluster health'

      - alert: NaruPeerUnreachable
        expr: naru_unreachable_peers > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.instance }} cannot exchange records with another broker; see naru cluster health'

      - alert: NaruCertificateExpiring
        # Three weeks before the end, or for a short-lived certificate, in its last quarter.
        expr: |
          naru_certificate_expiry_timestamp_seconds - time() > 0
          < clamp_max(naru_certificate_lifetime_seconds / 4, 21 * 86400)
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.subject }} in the {{ $labels.store }} of {{ $labels.instance }} expires in {{ $value | humanizeDuration }}'

      - alert: NaruCertificateExpired
        expr: naru_certificate_expiry_timestamp_seconds <= time()
        labels: { severity: critical }
        annotations:
          summary: '{{ $labels.subject }} in the {{ $labels.store }} of {{ $labels.instance }} has expired'

      - alert: NaruCoordinatorUnavailable
        expr: sum without (state) (naru_coordinator_partitions{state!="active"}) > 0
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: '{{ $value }} partitions of the {{ $labels.coordinator }} coordinator on {{ $labels.instance }} serve no clients'

      - alert: NaruCoordinatorCheckpointFailing
        expr: naru_coordinator_failed_checkpoints > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.instance }} cannot checkpoint {{ $value }} partitions of the {{ $labels.coordinator }} coordinator'

      - alert: NaruCoordinatorMemoryHigh
        # Idle state takes at most 25%, and one user is refused from 37.5% on.
        expr: naru_coordinator_memory_used_bytes / naru_coordinator_memory_limit_bytes > 0.35
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: 'The {{ $labels.coordinator }} state in use on {{ $labels.instance }} is nearing its limit'

      - alert: NaruSlowFsync
        expr: histogram_quantile(0.99, rate(naru_fsync_duration_seconds_bucket{kind="journal"}[5m])) > 0.5
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: 'Journal writes on {{ $labels.instance }} take more than 500 ms'

      - alert: NaruEventLoopDelay
        expr: histogram_quantile(0.99, rate(naru_event_loop_delay_seconds_bucket[5m])) > 0.25
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: 'The event loop of {{ $labels.instance }} stalls for more than 250 ms'

      - alert: NaruProduceErrors
        expr: sum by (job, error) (rate(naru_request_errors_total{api="Produce"}[5m])) > 1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: 'Produce requests fail with {{ $labels.error }}'

      - alert: NaruProducerStateHigh
        # From 75%, the topic with the most producers may be refused new ones.
        expr: naru_producer_state_utilization_ratio > 0.6
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.instance }} uses {{ $value | humanizePercentage }} of naru.producer.state.max.entries'

      - alert: NaruMetricsDropped
        expr: max by (job, instance) (naru_metrics_dropped_series) > 0
        for: 15m
        labels: { severity: info }
        annotations:
          summary: '{{ $labels.instance }} omits series; see naru.metrics.max.series'

  - name: naru-tiered-storage
    rules:
      - alert: NaruRemoteUploadLagging
        expr: naru_remote_logs{state="lagging"} > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.instance }} is behind with its uploads; see naru storage status'

      - alert: NaruRemoteStoreFailing
        # A store that passes the broker's check can still reject uploads or downloads.
        expr: |
          max by (job, instance) (
            naru_remote_store_failing > 0 or naru_remote_logs{state=~"unavailable|misconfigured"} > 0
          )
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: 'The object store is unavailable or misconfigured for {{ $labels.instance }}'

      - alert: NaruRemoteLogBlocked
        expr: |
          sum by (job, instance) (
            naru_remote_logs{state=~"starting|recovering|conflict|fenced|diverged|disk-error"}
          ) > 0
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: '{{ $labels.instance }} cannot use a remote log; see naru storage status'

      - alert: NaruBackupsStale
        expr: naru_backups_stale > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: 'A backup of {{ $labels.instance }} fails or is overdue; see naru storage status'

      - alert: NaruRemoteDeletionFailing
        expr: naru_remote_deletions_failing > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.instance }} cannot delete objects; see naru storage status'

      - alert: NaruRemoteObjectLost
        expr: naru_remote_logs{state=~"missing|corrupt"} > 0
        labels: { severity: critical }
        annotations:
          summary: '{{ $labels.instance }} has found a {{ $labels.state }} object; run naru storage verify'

  - name: naru-consumers
    rules:
      - alert: NaruConsumerLagging
        expr: max by (job, consumergroup, topic) (kafka_consumergroup_lag_seconds) > 300
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.consumergroup }} is more than 5 minutes behind on {{ $labels.topic }}'

      - alert: NaruConsumerStalled
        expr: |
          max by (job, consumergroup, topic) (
            kafka_consumergroup_lag_seconds > 60
            and changes(kafka_consumergroup_current_offset[2m]) == 0
          )
        for: 3m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.consumergroup }} has stopped committing on {{ $labels.topic }}'

      - alert: NaruConsumerMissedRecords
        # A single deleted offset is often a transaction marker, so it counts only if the group had
        # a record waiting. The last clause finds a group that has since committed past the gap: it
        # was recently at or before an offset whose fetch failed. The delay gives a consumer time
        # to commit records that it read before their deletion.
        expr: |
          max by (job, consumergroup, topic) (
            naru_consumer_group_deleted_offsets > 1
            or (
              naru_consumer_group_deleted_offsets == 1
              and max_over_time(kafka_consumergroup_lag_seconds[10m]) > 60
            )
            or (
              min_over_time(kafka_consumergroup_current_offset[10m])
                <= on (job, topic, partition) group_left ()
                  max by (job, topic, partition) (naru_partition_missed_offset)
            )
          )
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: 'Records of {{ $labels.topic }} were deleted before {{ $labels.consumergroup }} committed them'

  - name: naru-queues
    rules:
      - alert: NaruQueueLagging
        expr: max by (job, sharegroup, topic) (naru_share_group_age_seconds) > 300
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.sharegroup }} has a record older than 5 minutes in {{ $labels.topic }}'

      - alert: NaruQueueRedeliveries
        expr: |
          sum by (job, sharegroup) (rate(naru_share_group_redeliveries_total[5m]))
            / sum by (job, sharegroup) (rate(naru_share_group_deliveries_total[5m])) > 0.25
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: 'More than 25% of the deliveries of {{ $labels.sharegroup }} are retries'

      - alert: NaruQueueStateUnavailable
        expr: naru_share_state_unavailable_partitions > 0
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: '{{ $labels.instance }} cannot reach the state of its queues, and delivers nothing'

      - alert: NaruQueueDeadLettersBlocked
        expr: max by (job, sharegroup) (naru_share_group_pending_dead_letters) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.sharegroup }} cannot write its dead letters'

      - alert: NaruQueueRecordsDiscarded
        # The counter may be above 0 in its first sample.
        expr: |
          max by (job, sharegroup, topic) (
            naru_share_group_discarded_total > 0
            unless naru_share_group_discarded_total == naru_share_group_discarded_total offset 10m
          )
        labels: { severity: critical }
        annotations:
          summary: '{{ $labels.sharegroup }} has dropped failed records, because it has no dead-letter topic'

      - alert: NaruQueueRecordsExpired
        # The gauge covers a group without workers, and moves with its coordinator. Either metric may
        # be above 0 in its first sample.
        expr: |
          max by (job, sharegroup, topic) (
            (
              max by (job, sharegroup, topic, partition) (naru_share_group_expired_offsets) > 0
              unless max by (job, sharegroup, topic, partition) (naru_share_group_expired_offsets)
                <= max by (job, sharegroup, topic, partition) (
                  max_over_time(naru_share_group_expired_offsets[6h] offset 10m)
                )
            )
            or (
              naru_share_group_expired_total > 0
              unless naru_share_group_expired_total == naru_share_group_expired_total offset 10m
            )
          )
        labels: { severity: critical }
        annotations:
          summary: 'Records of {{ $labels.topic }} were deleted before {{ $labels.sharegroup }} finished them'

  - name: naru-services
    rules:
      - alert: NaruConnectTaskFailed
        expr: naru_connect_tasks_failed > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.instance }} has failed tasks of connector {{ $labels.connector }}'

      - alert: NaruConnectTaskRetrying
        expr: naru_connect_tasks_retrying > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.instance }} has retrying tasks of connector {{ $labels.connector }}'

      - alert: NaruConnectTableSetAside
        expr: naru_connect_tables{state="set_aside"} > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: 'Connector {{ $labels.connector }} has set tables aside, and does not copy them'

      - alert: NaruConnectTableWaiting
        expr: naru_connect_tables{state="waiting"} > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: 'A lock or a transaction holds up tables of connector {{ $labels.connector }}'

      - alert: NaruConnectWalRetained
        expr: naru_connect_retained_wal_bytes > 5 * 2^30
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: 'PostgreSQL keeps {{ $value | humanize1024 }}B of WAL for connector {{ $labels.connector }}'

      - alert: NaruSqlQueryFailed
        expr: naru_sql_failed_queries > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.instance }} has failed persistent queries'

      - alert: NaruSqlRowsSkipped
        # Not increase(): a new query can skip its whole backlog before its first scrape.
        expr: |
          (naru_sql_query_skipped_rows > 0
            unless naru_sql_query_skipped_rows == naru_sql_query_skipped_rows offset 10m)
          or (naru_sql_query_late_rows > 0
            unless naru_sql_query_late_rows == naru_sql_query_late_rows offset 10m)
          or (naru_sql_query_failed_expressions > 0
            unless naru_sql_query_failed_expressions == naru_sql_query_failed_expressions offset 10m)
        labels: { severity: warning }
        annotations:
          summary: 'Query {{ $labels.query }} has skipped or late rows, or failed expressions'

      - alert: NaruMirrorFailed
        expr: naru_mirror_failed_partitions > 0 or naru_mirror_sync_errors > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: 'Mirror {{ $labels.mirror }} is not copying everything; see naru mirror status'

      - alert: NaruMirrorLagging
        expr: naru_mirror_lag_seconds > 300
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: 'Mirror {{ $labels.mirror }} is more than five minutes behind its source'

      - alert: NaruMirrorOffsetsStale
        # Offsets cannot be newer than their records.
        expr: naru_mirror_offset_age_seconds > 300 unless naru_mirror_lag_seconds > 300
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: 'Mirror {{ $labels.mirror }} has group offsets that are more than five minutes old'

      - alert: NaruMirrorLateWrites
        expr: naru_mirror_late_writes > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: 'The source of mirror {{ $labels.mirror }} has records that its promoted topics lack'

      - alert: NaruMirrorSkippedRecords
        # Not increase(): a worker that was down skips at startup, before its first scrape.
        expr: |
          naru_mirror_skipped_offsets_total > 0
          unless naru_mirror_skipped_offsets_total == naru_mirror_skipped_offsets_total offset 10m
        labels: { severity: critical }
        annotations:
          summary: 'The source of mirror {{ $labels.mirror }} deleted records before they were copied'
