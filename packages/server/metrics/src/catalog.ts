/**
 * The metrics of a broker. `kafka_*` names are those of kafka_exporter and of Strimzi's rules for
 * the JMX exporter, so that existing dashboards and alerts keep working.
 */

export interface MetricDefinition {
  readonly type: 'counter' | 'gauge' | 'histogram'
  readonly help: string
  readonly labels: readonly string[]
}

function definer(type: MetricDefinition['type']) {
  return <const L extends string = never>(help: string, ...labels: L[]) => ({ type, help, labels })
}

const counter = definer('counter')
const gauge = definer('gauge')
const histogram = definer('histogram')
const api = ['protocol', 'api'] as const
const partition = ['topic', 'partition'] as const
const offset = ['consumergroup', ...partition] as const
const share = ['sharegroup', ...partition] as const

const requests = {
  naru_requests_total: counter('Finished requests.', ...api, 'status'),
  naru_request_errors_total: counter('Error codes in Kafka responses.', ...api, 'error'),
  naru_request_duration_seconds: histogram(
    'Time from admission to response, including long polls and the lifetime of streams.',
    ...api,
  ),
  naru_request_bytes_total: counter('Size of Kafka requests.', ...api),
  naru_response_bytes_total: counter('Size of Kafka responses.', ...api),
  naru_connections: gauge('Open inbound connections.', 'listener'),
  naru_certificate_expiry_timestamp_seconds: gauge(
    'When a certificate or an authority expires. `listener` starts with `client` for outgoing connections.',
    'listener',
    'store',
    'subject',
  ),
  naru_certificate_lifetime_seconds: gauge(
    'Length of the validity period of that certificate.',
    'listener',
    'store',
    'subject',
  ),
  naru_memory_pool_used_bytes: gauge('Memory held for requests and responses.'),
  naru_coordinator_partitions: gauge(
    'Partitions of the internal topics that this broker coordinates: `loading`, `active`, or `failed` until they have loaded again. Only active ones serve clients.',
    'coordinator',
    'state',
  ),
  naru_coordinator_failed_checkpoints: gauge(
    'Local replicas of the internal topics whose checkpoint could not be updated at the last attempt. Their idle state stays in memory.',
    'coordinator',
  ),
  naru_coordinator_memory_used_bytes: gauge(
    'Estimated memory of the `group`, `transaction` or `share` coordinators. Idle state takes at most a quarter of the limit; the rest of it is on disk.',
    'coordinator',
  ),
  naru_coordinator_memory_limit_bytes: gauge(
    'The memory at which these coordinators refuse to grow: `naru.<coordinator>.state.max.bytes`.',
    'coordinator',
  ),
  kafka_server_brokertopicmetrics_messagesin_total: counter('Records from producers.', 'topic'),
  kafka_server_brokertopicmetrics_bytesin_total: counter('Batch bytes from producers.', 'topic'),
  kafka_server_brokertopicmetrics_bytesout_total: counter('Batch bytes to consumers.', 'topic'),
  naru_schema_validation_batches_total: counter(
    'Batches whose schema ids were accepted or invalid, or got a retriable error (unavailable).',
    'result',
  ),
  naru_schema_validation_lookups_total: counter('Lookups of ids in the schema registry.', 'result'),
}

const replication = {
  kafka_server_replicamanager_partitioncount: gauge('Replicas on this broker.'),
  kafka_server_replicamanager_leadercount: gauge('Partitions that this broker leads.'),
  kafka_server_replicamanager_underreplicatedpartitions: gauge(
    'Led partitions with a replica outside the ISR, not counting replicas being added.',
  ),
  kafka_server_replicamanager_underminisrpartitioncount: gauge(
    'Led partitions whose ISR is smaller than min.insync.replicas.',
  ),
  kafka_server_replicamanager_reassigningpartitions: gauge('Led partitions being reassigned.'),
  kafka_server_replicamanager_isrshrinks_total: counter('ISR shrinks of led partitions.'),
  kafka_server_replicamanager_isrexpands_total: counter('ISR expansions of led partitions.'),
  naru_produce_paced_seconds_total: counter(
    'Time during which acks=all batches waited to be appended. A rate near 1 means that replication limits the producers.',
  ),
  naru_damaged_logs: gauge('Local logs with damage that has been found and is not yet repaired.'),
  naru_repaired_ranges_total: counter('Damaged ranges of local logs that were repaired.'),
  naru_demotion_warning: gauge(
    'Always 1, for each demotion that naru.auto.demotion.enable=false spares this broker.',
    'reason',
    'dir',
  ),
  naru_unreachable_peers: gauge('Brokers with which this one cannot exchange records.'),
  naru_clock_skew_seconds: gauge(
    "How far this broker's clock is ahead of the majority's; 0 if that is unknown.",
  ),
  naru_clock_outvoted: gauge("1 if this broker's clock is over 5 minutes from the majority's."),
  naru_clocks_undecided: gauge("1 if the brokers' clocks disagree and have no majority."),
  kafka_topic_partition_current_offset: gauge('High watermark of a led partition.', ...partition),
  naru_partition_missed_offset: gauge(
    'Highest offset that a client has tried to fetch from this replica after its deletion.',
    ...partition,
  ),
  kafka_topic_partition_oldest_offset: gauge('Log start offset of a led partition.', ...partition),
}

const storage = {
  kafka_log_log_size: gauge('Size of a local replica in bytes.', ...partition),
  naru_producer_state_utilization_ratio: gauge(
    'Used fraction of naru.producer.state.max.entries. From 0.75, new producers may be refused.',
  ),
  kafka_log_logmanager_offlinelogdirectorycount: gauge('Log directories that have failed.'),
  naru_log_dir_capacity_bytes: gauge('Size of the file system of a log directory.', 'dir'),
  naru_log_dir_free_bytes: gauge('Usable space on that file system.', 'dir'),
  naru_log_dir_full: gauge('1 if the directory rejects records for lack of space.', 'dir'),
  naru_log_dir_probe_latency_seconds: gauge(
    'Median duration of the last five probes, which are small durable writes.',
    'dir',
  ),
  naru_log_dir_probe_stalled_seconds: gauge('Time for which the current probe has waited.', 'dir'),
  naru_log_dir_scrubbed_bytes_total: counter(
    'Bytes that the scrubber, which searches the logs for damage, has read and found intact.',
    'dir',
  ),
  naru_log_dir_scrub_progress_ratio: gauge(
    "Fraction of the directory that the scrubber's current pass has read. 1 between passes, and 0 before the first.",
    'dir',
  ),
  naru_log_dir_last_scrub_timestamp_seconds: gauge(
    "When the scrubber last completed a pass. Absent until it has done so since the broker's start.",
    'dir',
  ),
  naru_log_truncations_total: counter(
    'Truncations that discarded the newest records of a replica (`tail`), or restarted it at a later offset (`reset`).',
    'kind',
  ),
  naru_fsync_duration_seconds: histogram(
    'Time of a durable journal write or of a segment fsync.',
    'kind',
  ),
}

const tiering = {
  naru_remote_logs: gauge('Tiered partitions that this broker leads.', 'state'),
  naru_remote_store_failing: gauge("1 if the broker's last check of the store failed so.", 'state'),
  kafka_server_brokertopicmetrics_remotelogsizebytes: gauge(
    'Batch bytes of a led partition in the object store.',
    ...partition,
  ),
  kafka_server_brokertopicmetrics_remotecopylagbytes: gauge(
    'Batch bytes of a led partition that are not uploaded yet.',
    ...partition,
  ),
  naru_remote_copy_lag_seconds: gauge(
    'Upper bound of the time for which they have waited under this leader.',
    ...partition,
  ),
  kafka_server_brokertopicmetrics_remotecopybytes_total: counter('Uploaded batch bytes.', 'topic'),
  kafka_server_brokertopicmetrics_remotecopyerrors_total: counter(
    'Failed attempts to claim, extend or clean up a remote log.',
    'topic',
  ),
  kafka_server_brokertopicmetrics_remotefetchbytes_total: counter(
    'Batch bytes that fetches have read from remote logs or their cache.',
    'topic',
  ),
  kafka_server_brokertopicmetrics_remotefetcherrors_total: counter('Failed downloads.', 'topic'),
  naru_remote_downloaded_bytes_total: counter('Downloaded batch and index bytes.', 'topic'),
  naru_remote_lost_reads_total: counter('Downloads of a missing or corrupt object.', 'topic'),
  naru_remote_requests_total: counter(
    'Requests to the object store: `GET`, `PUT`, `LIST` or `DELETE`.',
    'kind',
  ),
  naru_remote_request_failures_total: counter('Those that failed or timed out.', 'kind'),
  naru_remote_request_bytes_total: counter('Object bytes that they have transferred.', 'kind'),
  naru_remote_throttled_seconds_total: counter(
    'Time during which the `copy` or the `fetch` quota has delayed a transfer.',
    'quota',
  ),
  naru_backups_stale: gauge('1 if a backup that this broker writes has failed or is overdue.'),
  naru_remote_deletions_failing: gauge('1 if this broker cannot delete a deleted remote log.'),
  naru_remote_cache_used_bytes: gauge('Memory of the read cache and of running downloads.'),
}

const quorum = {
  naru_broker_info: gauge('Always 1.', 'node_id', 'cluster_id', 'rack'),
  naru_controller_info: gauge(
    'Always 1. Replaces `naru_broker_info` on a dedicated controller.',
    'node_id',
    'cluster_id',
  ),
  naru_broker_ready: gauge('1 if the readiness probe of the broker or controller succeeds.'),
  kafka_controller_kafkacontroller_activecontrollercount: gauge('1 on the active controller.'),
  kafka_server_raftmetrics_current_leader: gauge('Node id of the quorum leader; -1 if unknown.'),
  kafka_server_raftmetrics_current_epoch: gauge('Epoch of the quorum.'),
  naru_quorum_voters: gauge('Size of the voter set.'),
  naru_quorum_impaired_voters: gauge(
    'Nodes that cannot use their vote: their disk was replaced, or their metadata is recovering.',
  ),
  naru_metadata_applied_offset: gauge('Last metadata log entry that this broker has applied.'),
  kafka_controller_controllerstats_uncleanleaderelections_total: counter(
    'Unclean leader elections while this broker was the controller.',
  ),
  naru_leader_elections_total: counter('Leader elections while this broker was the controller.'),
  naru_metrics_dropped_series: gauge('Series omitted or merged because of a limit.', 'metric'),
}

const controller = {
  kafka_brokers: gauge('Registered brokers that are not fenced.'),
  kafka_controller_kafkacontroller_fencedbrokercount: gauge('Fenced brokers.'),
  naru_demoted_brokers: gauge('Brokers that are demoted, or have a demoted directory.'),
  naru_broker_demotion: gauge(
    'Always 1, for each demotion. `dir` is empty for the whole broker.',
    'node_id',
    'reason',
    'dir',
  ),
  kafka_controller_kafkacontroller_globaltopiccount: gauge('Topics.'),
  kafka_controller_kafkacontroller_globalpartitioncount: gauge('Partitions.'),
  kafka_controller_kafkacontroller_offlinepartitionscount: gauge('Partitions without a leader.'),
  kafka_controller_kafkacontroller_preferredreplicaimbalancecount: gauge(
    'Partitions that are not led by their preferred replica.',
  ),
  kafka_topic_partitions: gauge('Partitions of a topic.', 'topic'),
  kafka_topic_partition_leader: gauge('Node id of the leader; -1 if offline.', ...partition),
  kafka_topic_partition_replicas: gauge('Number of replicas.', ...partition),
  kafka_topic_partition_in_sync_replica: gauge('Size of the ISR.', ...partition),
}

const groups = {
  kafka_consumergroup_members: gauge('Members of a group.', 'consumergroup'),
  kafka_consumergroup_current_offset: gauge('Committed offset.', ...offset),
  kafka_consumergroup_lag: gauge(
    'Offsets in the log from the committed one on; all, in an assigned partition without a commit.',
    ...offset,
  ),
  kafka_consumergroup_lag_seconds: gauge(
    'Age of the first batch of the lag; 0 if there is none.',
    ...offset,
  ),
  naru_consumer_group_deleted_offsets: gauge(
    'Offsets between the committed offset and a later log start offset.',
    ...offset,
  ),
}

const shareBacklogs = {
  naru_share_group_depth: gauge(
    'Offsets that are undelivered, in progress or waiting, including delayed ones.',
    ...share,
  ),
  naru_share_group_age_seconds: gauge(
    'Age of the batch with the oldest unfinished record; 0 if there is none.',
    ...share,
  ),
  naru_share_group_expired_offsets: gauge(
    'Offsets that were deleted unfinished since the last reset, at least, also without a worker.',
    ...share,
  ),
}

const shareDeliveries = {
  naru_share_sessions: gauge('Open share sessions.'),
  naru_share_state_unavailable_partitions: gauge(
    'Share-partitions that deliver nothing, because their state cannot be loaded or written.',
  ),
  naru_share_group_acquired_records: gauge('Records that members hold.', ...share),
  naru_share_group_pending_dead_letters: gauge('Records that await their dead letter.', ...share),
  naru_share_group_window_full: gauge(
    '1 if unfinished records slow down or stop new ones.',
    ...share,
  ),
  naru_share_group_deliveries_total: counter('Deliveries of records, with retries.', ...share),
  naru_share_group_redeliveries_total: counter("Deliveries after a record's first.", ...share),
  naru_share_group_accepted_total: counter('Records that members have accepted.', ...share),
  naru_share_group_lock_expirations_total: counter('Record locks that have expired.', ...share),
  naru_share_group_failed_total: counter(
    'Records archived after a rejection or their last attempt, with or without a dead letter.',
    ...share,
  ),
  naru_share_group_discarded_total: counter(
    'Failed records that were dropped, because the group has no dead-letter topic.',
    ...share,
  ),
  naru_share_group_expired_total: counter(
    'Unfinished offsets removed by retention or DeleteRecords, or by compaction after being read.',
    ...share,
  ),
  naru_share_group_invalid_delays_total: counter(
    'Delay headers that were malformed, or were refused.',
    ...share,
  ),
}

const shards = {
  naru_shard_up: gauge('1 if the shard runs and responded to the scrape.', 'shard'),
  naru_shard_restarts_total: counter('Restarts of the shard by its supervisor.', 'shard'),
}

/** The metrics by their heading in the reference. */
export const sections = {
  'Requests and traffic': requests,
  Replication: replication,
  Storage: storage,
  'Tiered storage': tiering,
  'Broker and quorum': quorum,
  'Cluster, from the active controller only': controller,
  "Consumer groups, from each group's coordinator only": groups,
  "Share groups, from each group's state coordinator only": shareBacklogs,
  'Share groups with workers, from each partition leader only': shareDeliveries,
  'Hosts with shards only': shards,
}

export const catalog = {
  ...requests,
  ...replication,
  ...storage,
  ...tiering,
  ...quorum,
  ...controller,
  ...groups,
  ...shareBacklogs,
  ...shareDeliveries,
  ...shards,
}

export type MetricName = keyof typeof catalog

export type LabelsOf<N extends MetricName> = Readonly<
  Record<(typeof catalog)[N]['labels'][number], string | number>
>

/** Whether clients choose the values of one of its labels. */
export function isCapped({ labels }: MetricDefinition): boolean {
  return labels.includes('topic') || labels.includes('consumergroup')
}
