import { max, TimeSlicer } from '@naru/base'
import type { GroupProgress } from '@naru/coordinators'
import { SimulatedClock } from '@naru/fakes'
import { emptyImage, type PartitionImage } from '@naru/metadata'
import { zeroTopicId as topicId } from '@naru/model'
import { BrokerOperations } from '@naru/rpc/operations'
import { expect, it } from 'vitest'
import type { MetricName } from '../catalog.ts'
import { Samples } from '../samples.ts'
import { boundedBacklogOperation, noRecords, unknown } from './backlog-protocol.ts'
import { ConsumerLag, collectLag } from './consumer-lag.ts'

/** The leader has 100 records, one per second until now, and reads one timestamp per request. */
function setUp(
  groups: Record<string, bigint>,
  maxSeries = 10,
  fields: Record<string, Partial<GroupProgress>> = {},
) {
  const image = emptyImage()
  const partitions = [{ topicId, partition: 0, leader: 2 } as PartitionImage]
  image.topics.set('orders', { topicId, name: 'orders', partitions })
  const leader = { isUp: true, reads: [] as bigint[], firstMarker: 100n, budget: 1, start: 0n }
  const callPeer = async (_: number, { payload }: { payload: Buffer }) => {
    let { budget } = leader
    const timestampOf = (offset: bigint) => {
      if (offset === unknown || budget-- <= 0) return unknown
      leader.reads.push(offset)
      return offset >= leader.firstMarker ? noRecords : max(offset, leader.start) * 1_000n
    }
    const backlogs = boundedBacklogOperation.request.decode(payload).queries.map(({ offset }) => ({
      logStartOffset: leader.start,
      highWatermark: 100n,
      timestamp: timestampOf(offset),
    }))
    return leader.isUp ? boundedBacklogOperation.response.encode({ backlogs }) : undefined
  }
  function* progress() {
    for (const [groupId, offset] of Object.entries(groups)) {
      const times = { commitTimestamp: 0n, expireTimestamp: -1n }
      const committed = { offset, topicId, leaderEpoch: 0, metadata: '', ...times }
      const offsets = new Map([['orders', new Map([[0, committed]])]])
      yield {
        groupId,
        memberCount: 1,
        lastActiveMs: 0,
        offsets,
        assignments: [],
        ...fields[groupId],
      }
    }
  }
  const clock = new SimulatedClock()
  const lag = new ConsumerLag({
    metadata: { image },
    operations: new BrokerOperations({ nodeId: 1, clock, peers: { callPeer } }),
    groups: { progress },
    clock: { now: () => 100_000 },
    slicer: new TimeSlicer(clock),
    maxSeries,
  })
  const measure = async (name: MetricName = 'kafka_consumergroup_lag_seconds') => {
    const samples = new Samples(maxSeries)
    collectLag(samples, await lag.measure())
    const series = new Map(samples).get(name) ?? []
    return Object.fromEntries(series.map(({ labels, value }) => [Object.values(labels)[0], value]))
  }
  return { leader, measure }
}

it('reads the timestamp of a stalled group once', async () => {
  const { leader, measure } = setUp({ stalled: 40n })
  expect(await measure('kafka_consumergroup_lag')).toEqual({ stalled: 60 })
  expect(await measure()).toEqual({ stalled: 60 })
  expect(leader.reads).toEqual([40n])
})

it('takes turns among groups when the leader limits its reads', async () => {
  const groups = { a: 10n, b: 20n }
  const { measure } = setUp(groups)
  expect(await measure()).toEqual({ a: 90 })
  groups.a = 30n
  expect(await measure()).toEqual({ a: 90, b: 80 })
  groups.b = 50n
  expect(await measure()).toEqual({ a: 70, b: 80 })
})

it('reports no time lag while only markers follow, and looks again later', async () => {
  const { leader, measure } = setUp({ group: 99n })
  leader.firstMarker = 99n
  expect(await measure()).toEqual({ group: 0 })
  leader.firstMarker = 100n
  expect(await measure()).toEqual({ group: 1 })
})

it('omits the time lag instead of repeating 0 when the leader runs out of reads', async () => {
  const { leader, measure } = setUp({ group: 40n })
  leader.firstMarker = 40n
  expect(await measure()).toEqual({ group: 0 })
  Object.assign(leader, { firstMarker: 100n, budget: 0 })
  expect(await measure()).toEqual({})
  leader.budget = 1
  expect(await measure()).toEqual({ group: 60 })
})

it('omits the lag but not the offset if the leader does not respond', async () => {
  const { leader, measure } = setUp({ group: 40n })
  leader.isUp = false
  expect(await measure('kafka_consumergroup_lag')).toEqual({})
  expect(await measure('kafka_consumergroup_current_offset')).toEqual({ group: 40 })
})

it('drops and counts long group ids and series beyond the cap', async () => {
  const { measure } = setUp({ ['x'.repeat(256)]: 1n, a: 1n, b: 200n, c: 1n }, 2)
  expect(await measure('kafka_consumergroup_lag')).toEqual({ a: 99, b: 0 })
  expect(await measure('naru_metrics_dropped_series')).toMatchObject({
    kafka_consumergroup_lag: 2,
    kafka_consumergroup_members: 2,
  })
})

it('prefers groups with members, and then those that were active last', async () => {
  const idleFor = (minutes: number) => ({ memberCount: 0, lastActiveMs: -minutes * 60_000 })
  const fields = {
    abandoned: idleFor(600),
    dead: idleFor(30),
    first: idleFor(2),
    second: idleFor(1),
  }
  const groups = { abandoned: 1n, dead: 1n, first: 1n, second: 1n, live: 1n }
  const reported = async (maxSeries: number) =>
    Object.keys(await setUp(groups, maxSeries, fields).measure('kafka_consumergroup_lag'))
  expect(await reported(4)).toEqual(['live', 'first', 'second', 'dead'])
  expect(await reported(2)).toEqual(['live', 'first'])
})

it('omits an offset of an earlier topic with the same name', async () => {
  const offsets = new Map([['orders', new Map([[0, { offset: 1n, topicId: 'deleted' }]])]])
  const { measure } = setUp({ group: 1n }, 10, { group: { offsets } })
  expect(await measure('kafka_consumergroup_current_offset')).toEqual({})
})

const unread = { offsets: new Map(), assignments: [[{ topic: 'orders', partitions: [0] }]] }

it('separates deleted offsets from the lag, whose age follows the log start', async () => {
  const { leader, measure } = setUp({ behind: 10n, level: 20n, unread: 0n }, 10, { unread })
  leader.budget = 3
  expect(await measure()).toEqual({ behind: 90, level: 80, unread: 100 })
  leader.start = 20n
  expect(await measure('naru_consumer_group_deleted_offsets')).toEqual({
    behind: 10,
    level: 0,
    unread: 0,
  })
  expect(await measure('kafka_consumergroup_lag')).toEqual({ behind: 80, level: 80, unread: 80 })
  expect(await measure()).toEqual({ behind: 80, level: 80, unread: 80 })
  expect(await measure('kafka_consumergroup_current_offset')).toEqual({ behind: 10, level: 20 })
  expect(leader.reads).toHaveLength(5)
})

it('omits what depends on the log start while that is unknown', async () => {
  const { leader, measure } = setUp({ group: 10n, unread: 0n }, 10, { unread })
  leader.start = unknown
  expect(await measure('kafka_consumergroup_lag')).toEqual({ group: 90 })
  expect(await measure('naru_consumer_group_deleted_offsets')).toEqual({})
})

it('gives no series to assigned partitions that are repeated or do not exist', async () => {
  const assignment = ['orders', 'missing'].map((topic) => ({ topic, partitions: [0, 0, -1, 7] }))
  const { measure } = setUp({ group: 10n }, 1, { group: { assignments: [assignment, assignment] } })
  expect(await measure('kafka_consumergroup_lag')).toEqual({ group: 90 })
})
