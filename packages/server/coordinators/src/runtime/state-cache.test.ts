// Two group coordinators share a cache, while the checkpoint of one is stalled.
import { SimulatedClock } from '@naru/fakes'
import {
  defaultGroupSettings,
  GroupCoordinator,
  type GroupRecord,
  GroupTopics,
  groupRecordCodec,
  type IdleGroupSummary,
  summarizeGroup,
} from '@naru/group-coordinator'
import { isError } from '@naru/model'
import { expect, it } from 'vitest'
import { MemoryPartition } from '../testing/memory-partition.ts'
import { MemoryStateStore, memoryStorage } from '../testing/memory-state-store.ts'
import type { CoordinatorRuntime } from './coordinator-runtime.ts'
import { StateCache } from './state-cache.ts'

const capacityBytes = 40_000
const producer = { producerId: 7n, producerEpoch: 0 }
const marker = { ...producer, isCommit: true, coordinatorEpoch: 0, transactionVersion: 1 }

class Shard {
  hasSpace = true
  isStoreFailing = false
  readonly runtime: CoordinatorRuntime<GroupCoordinator, GroupRecord, IdleGroupSummary>
  readonly #clock: SimulatedClock

  constructor(clock: SimulatedClock, cache: StateCache) {
    this.#clock = clock
    const log = new MemoryPartition(clock)
    log.autoCommit = true
    const store = new MemoryStateStore(new Map(), async (operation) => {
      if (this.isStoreFailing && operation === 'write') throw new Error('The store has failed')
    })
    this.runtime = log.lead({
      core: new GroupCoordinator(defaultGroupSettings, new GroupTopics(() => new Map())),
      codec: {
        ...groupRecordCodec,
        summarize: (records, writeMs) => summarizeGroup(records, writeMs, defaultGroupSettings),
      },
      storage: { ...memoryStorage(clock, store), hasSpace: () => this.hasSpace },
      cache,
      onFailed: (error) => expect.unreachable(String(error)),
    })
  }

  /** Resolves with the name of the error, or with 'ok'. */
  async commit(groupId: string, { isTransactional = false } = {}): Promise<string> {
    const topic = { topic: 't', topicId: 'AAAAAAAAAAAAAAAAAAAAAQ' }
    const offsets = [{ ...topic, partition: 0, offset: 1n, leaderEpoch: -1, metadata: '' }]
    const member = { memberId: '', groupInstanceId: null, generationId: -1 }
    const request = { groupId, ...member, retentionMs: -1n, offsets }
    const write = { ...producer, validate: () => undefined }
    const response = isTransactional
      ? this.runtime.executeTransactional(groupId, write, (core, ...rest) =>
          core.commitOffsets({ ...request, ...producer }, ...rest),
        )
      : this.runtime.execute(groupId, (core, ...rest) => core.commitOffsets(request, ...rest))
    const [result] = await this.#clock.drive(Promise.all([response, this.#clock.sleep(50)]))
    return isError(result) ? result.name : 'ok'
  }
}

const stalls: Record<string, (shard: Shard, isStalled: boolean) => unknown> = {
  'an open transaction': (shard, isStalled) =>
    isStalled
      ? shard.commit('transactional', { isTransactional: true })
      : shard.runtime.completeTransaction(marker),
  'a full disk': (shard, isStalled) => Object.assign(shard, { hasSpace: !isStalled }),
  'a failed store': (shard, isStalled) => Object.assign(shard, { isStoreFailing: isStalled }),
}

it.each(Object.entries(stalls).flatMap((stall) => [0, 30].map((n) => [...stall, n] as const)))(
  'idle state that %s pins locks out only the other ids of its own shard (case %#)',
  async (_, setStalled, earlierGroups) => {
    const clock = new SimulatedClock()
    const shards = () => [stalled.runtime, healthy.runtime]
    const limits = { capacityBytes, maxPinnedBytes: capacityBytes / 2 }
    const cache: StateCache = new StateCache({ ...limits, shards, clock })
    const stalled: Shard = new Shard(clock, cache)
    const healthy: Shard = new Shard(clock, cache)
    for (let i = 0; i < earlierGroups; i++) await stalled.commit(`earlier${i}`)

    await setStalled(stalled, true)
    for (let i = 0; i < 60; i++) {
      await stalled.commit(`g${i}`)
      expect(await healthy.commit(`g${i}`)).toBe('ok')
      expect(cache.sizeBytes).toBeLessThan(2 * capacityBytes)
    }
    expect(await stalled.commit('new')).toBe('COORDINATOR_NOT_AVAILABLE')
    expect(await stalled.commit('g0')).toBe('ok')

    await setStalled(stalled, false)
    await clock.drive(clock.sleep(500))
    expect(await stalled.commit('new')).toBe('ok')
    expect(cache.sizeBytes).toBeLessThan(1.25 * capacityBytes)
  },
)
