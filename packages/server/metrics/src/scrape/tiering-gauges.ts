import type { StorageAdmin } from '@naru/admin'
import type { TimeSlicer } from '@naru/base'
import type { MetadataImage } from '@naru/metadata'
import {
  type LeaderRemoteLogs,
  type RemoteQuota,
  type RequestCount,
  remoteLogStates,
} from '@naru/tiering'
import type { Samples } from '../samples.ts'

export interface TieringSources {
  readonly storageAdmin: Pick<StorageAdmin, 'store' | 'backups' | 'deletions' | 'ledPartitions'>
  readonly tiering: {
    readonly remoteLogs: Pick<LeaderRemoteLogs, 'cache' | 'traffic'>
    readonly traffic: {
      readonly quotas: Readonly<Record<string, RemoteQuota>>
      requests(): readonly RequestCount[]
    }
  }
}

const prefix = 'kafka_server_brokertopicmetrics_remote'

/** Omits an unknown number. The counts by state have no topic, so no cap hides a failure. */
export async function collectTiering(
  samples: Samples,
  { storageAdmin, tiering }: TieringSources,
  { image, slicer }: { image: MetadataImage; slicer: TimeSlicer },
): Promise<void> {
  const { remoteLogs } = tiering
  const statuses = await storageAdmin.ledPartitions()
  const counts = new Map<string, number>()
  for (const { topic, partition, state, remoteBytes, lagBytes, lagMs } of statuses) {
    if (slicer.shouldYield()) await slicer.yield()
    counts.set(state, (counts.get(state) ?? 0) + 1)
    const labels = { topic, partition }
    if (remoteBytes >= 0n) samples.add(`${prefix}logsizebytes`, labels, remoteBytes)
    if (lagBytes >= 0n) samples.add(`${prefix}copylagbytes`, labels, lagBytes)
    if (lagMs >= 0n) samples.add('naru_remote_copy_lag_seconds', labels, Number(lagMs) / 1000)
  }
  for (const state of remoteLogStates)
    samples.add('naru_remote_logs', { state }, counts.get(state) ?? 0)
  for (const state of ['unavailable', 'misconfigured'])
    samples.add('naru_remote_store_failing', { state }, Number(storageAdmin.store.state === state))
  samples.set('naru_backups_stale', (await storageAdmin.backups()).state !== 'ok')
  samples.set('naru_remote_deletions_failing', storageAdmin.deletions.state !== 'ok')
  samples.set('naru_remote_cache_used_bytes', remoteLogs.cache.usedBytes)
  for (const { kind, count, failures, bytes } of tiering.traffic.requests()) {
    samples.add('naru_remote_requests_total', { kind }, count)
    samples.add('naru_remote_request_failures_total', { kind }, failures)
    samples.add('naru_remote_request_bytes_total', { kind }, bytes)
  }
  for (const [quota, { throttledMs }] of Object.entries(tiering.traffic.quotas))
    samples.add('naru_remote_throttled_seconds_total', { quota }, throttledMs / 1000)
  for (const [topicId, traffic] of await remoteLogs.traffic(slicer)) {
    if (slicer.shouldYield()) await slicer.yield()
    const topic = image.topicsById.get(topicId)?.name
    if (topic === undefined) continue
    samples.add(`${prefix}copybytes_total`, { topic }, traffic.uploadedBytes)
    samples.add(`${prefix}copyerrors_total`, { topic }, traffic.uploadFailures)
    samples.add(`${prefix}fetchbytes_total`, { topic }, traffic.fetchedBytes)
    samples.add(`${prefix}fetcherrors_total`, { topic }, traffic.readFailures)
    samples.add('naru_remote_downloaded_bytes_total', { topic }, traffic.downloadedBytes)
    samples.add('naru_remote_lost_reads_total', { topic }, traffic.losses)
  }
}
