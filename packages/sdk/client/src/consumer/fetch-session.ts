/** Builds Fetch requests, which within a session list only what has changed (KIP-227). */
import { zeroTopicId } from '@naru/model'
import type { apis, RequestOf } from '@naru/protocol'
import { byTopic, formatPartition, type TopicPartition } from '../partition-views.ts'
import { type FetchOptions, fetchDefaults, isolationOf } from './read-options.ts'

export interface FetchTarget extends TopicPartition {
  readonly topicId: string
  readonly offset: bigint
  /** Lets the broker reject a request that is based on other metadata than its own (KIP-320). */
  readonly currentLeaderEpoch: number
}

type FetchRequest = RequestOf<typeof apis.fetch>

const noSessionId = 0
/** Closes the session named in the request, if any, and creates a new one. */
const initialEpoch = 0
/** Closes the session named in the request, if any. */
const finalEpoch = -1
const maxEpoch = 0x7fffffff

export class FetchSession {
  #id = noSessionId
  #epoch = initialEpoch
  #targets = new Map<string, FetchTarget>()

  /** Must be followed by `accept` or `reset`. */
  request(targets: readonly FetchTarget[], options: FetchOptions): FetchRequest {
    // One partition is not worth a slot in the broker's session cache.
    if (this.#id === noSessionId && targets.length === 1) return fetchRequest(targets, options)
    const before = this.#targets
    const after = new Map(targets.map((target) => [formatPartition(target), target]))
    this.#targets = after
    if ([...after].some(([key, { topicId }]) => (before.get(key)?.topicId ?? topicId) !== topicId))
      this.reset()
    if (this.#epoch === initialEpoch) before.clear()
    const changed = targets.filter((target) => {
      const { offset, currentLeaderEpoch } = before.get(formatPartition(target)) ?? {}
      return offset !== target.offset || currentLeaderEpoch !== target.currentLeaderEpoch
    })
    const forgotten = [...before].flatMap(([key, target]) => (after.has(key) ? [] : target))
    return {
      ...fetchRequest(changed, options),
      sessionId: this.#id,
      sessionEpoch: this.#epoch,
      forgottenTopicsData: topicsOf(forgotten, ({ partition }) => partition),
    }
  }

  /** Handles a successful response. Its session id is 0 if the broker keeps no session. */
  accept(sessionId: number): void {
    this.#id = sessionId
    this.#epoch = sessionId === noSessionId ? initialEpoch : (this.#epoch % maxEpoch) + 1
  }

  /** Makes the next request a full one. */
  reset(): void {
    this.#epoch = initialEpoch
  }

  /** Returns the request that releases the broker's session, if there is one. */
  closeRequest(): FetchRequest | undefined {
    if (this.#id === noSessionId) return undefined
    return { ...fetchRequest([], { fetchMaxWaitMs: 0 }), sessionId: this.#id }
  }
}

/** A request outside any session. */
export function fetchRequest(targets: readonly FetchTarget[], options: FetchOptions): FetchRequest {
  return {
    clusterId: null,
    replicaState: null,
    replicaId: -1,
    maxWaitMs: options.fetchMaxWaitMs ?? fetchDefaults.fetchMaxWaitMs,
    minBytes: options.fetchMinBytes ?? fetchDefaults.fetchMinBytes,
    maxBytes: options.fetchMaxBytes ?? fetchDefaults.fetchMaxBytes,
    isolationLevel: isolationOf(options) === 'read_committed' ? 1 : 0,
    sessionId: noSessionId,
    sessionEpoch: finalEpoch,
    topics: topicsOf(targets, ({ partition, offset, currentLeaderEpoch }) => ({
      partition,
      currentLeaderEpoch,
      fetchOffset: offset,
      lastFetchedEpoch: -1,
      logStartOffset: -1n,
      partitionMaxBytes: options.maxPartitionFetchBytes ?? fetchDefaults.maxPartitionFetchBytes,
      replicaDirectoryId: zeroTopicId,
      highWatermark: 0x7fffffffffffffffn,
    })),
    forgottenTopicsData: [],
    rackId: options.rack ?? '',
  }
}

function topicsOf<T>(targets: readonly FetchTarget[], partitionOf: (target: FetchTarget) => T) {
  return byTopic(targets).map(([topic, entries]) => {
    return {
      topic,
      topicId: (entries[0] as FetchTarget).topicId,
      partitions: entries.map(partitionOf),
    }
  })
}
