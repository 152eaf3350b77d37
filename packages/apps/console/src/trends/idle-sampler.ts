import type { Clock } from '@naru/base'
import type { Client } from '@naru/client'
import {
  type ClusterSample,
  fetchClusterState,
  fetchDirectories,
  healthChecks,
  overallStatus,
  partitionLogs,
  sampleCluster,
} from '@naru/monitoring'
import { withoutInternalTopics } from '../internal-names.ts'

/**
 * Samples a cluster, cheaply while it is idle. The offsets are the largest cost of a sample, for
 * the brokers too, so they are reused while the logs of user topics keep their leaders and sizes.
 */
export class IdleSampler {
  readonly #clock: Clock
  #offsets: Pick<ClusterSample, 'progress' | 'endOffsets'> = { progress: [], endOffsets: [] }
  /** The logs when the offsets were read. */
  #fingerprint: string | undefined = ''
  #isIdle = true

  constructor(clock: Clock) {
    this.#clock = clock
  }

  async sample(client: Client): Promise<ClusterSample> {
    const state = this.#isIdle ? await fetchClusterState(client, this.#clock) : undefined
    if (state !== undefined && overallStatus(healthChecks(state)) === 'ok') {
      const isEmpty = withoutInternalTopics(state).topics.length === 0
      const directories = isEmpty ? new Map() : await fetchDirectories(client, state)
      const sizes = { ...state, directories, progress: [], endOffsets: [], unreachable: [] }
      if (fingerprintOf(sizes) === this.#fingerprint) return { ...sizes, ...this.#offsets }
    }
    const sample = await sampleCluster(client, this.#clock, state)
    const fingerprint = fingerprintOf(sample)
    this.#isIdle = fingerprint !== undefined && fingerprint === this.#fingerprint
    this.#fingerprint = fingerprint
    this.#offsets = { progress: sample.progress, endOffsets: sample.endOffsets }
    return sample
  }
}

/** Undefined if the size of a log is unknown. */
function fingerprintOf(sample: ClusterSample): string | undefined {
  const logs = partitionLogs(withoutInternalTopics(sample))
  if (logs.some(({ sizeBytes }) => sizeBytes === null)) return undefined
  return logs.map(({ id, leader, sizeBytes }) => `${id} ${leader} ${sizeBytes?.value}`).join()
}
