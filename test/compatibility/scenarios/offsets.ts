/** Scenarios for ListOffsets, OffsetForLeaderEpoch and DeleteRecords. */
import { apis } from '@naru/protocol'
import { encodeBatch } from '@naru/records'
import type { BrokerDriver, Scenarios } from '../../support/broker-driver.ts'
import { baseMs, batch, fetch, listOffsets, record } from '../../support/requests.ts'

/** Writes batches with non-monotonic timestamps: 10 5, 30 20, 30 25, 15. */
async function createFilledTopic(
  target: BrokerDriver,
  topic: string,
  compression: 'none' | 'gzip' = 'none',
) {
  await target.createTopic(topic)
  for (const times of [[10n, 5n], [30n, 20n], [30n, 25n], [15n]]) {
    const records = times.map((time) => record('x', { timestamp: baseMs + time }))
    await target.write(topic, encodeBatch(records, { compression }))
  }
}

const sentinels = {
  latest: -1n,
  earliest: -2n,
  'max timestamp': -3n,
  'earliest local': -4n,
  'latest tiered': -5n,
  'earliest pending upload': -6n,
  'unknown sentinel': -7n,
}

async function lookUpSentinels(target: BrokerDriver, topic: string, version = 11) {
  const responses: { [label: string]: unknown } = {}
  for (const [label, timestamp] of Object.entries(sentinels)) {
    responses[label] = await target.request(
      apis.listOffsets,
      version,
      listOffsets(topic, [{ timestamp }]),
    )
  }
  return responses
}

/** Looks up the offsets of several timestamps relative to `baseMs`. */
async function lookUpTimestamps(target: BrokerDriver, topic: string) {
  const result: { [time: string]: unknown } = {}
  for (const time of [-1_000n, 5n, 6n, 10n, 11n, 20n, 26n, 30n, 31n, 100_000n]) {
    const request = listOffsets(topic, [{ timestamp: baseMs + time }])
    result[`time ${time}`] = await target.request(apis.listOffsets, 5, request)
  }
  return result
}

function deletion(topic: string, offset: bigint, partition = 0) {
  const partitions = [{ partitionIndex: partition, offset }]
  return { topics: [{ name: topic, partitions }], timeoutMs: 10_000 }
}

export const offsetScenarios: Scenarios = {
  'ListOffsets: every version': async (target) => {
    await createFilledTopic(target, 'lo.versions')
    const versions = Array.from({ length: 11 }, (_, index) => index + 1)
    const request = (timestamp: bigint, isolation = 0) =>
      listOffsets('lo.versions', [{ timestamp }], isolation)
    return {
      latest: await target.requestAtVersions(apis.listOffsets, request(-1n), { versions }),
      committed: await target.requestAtVersions(apis.listOffsets, request(-1n, 1), { versions }),
      earliest: await target.requestAtVersions(apis.listOffsets, request(-2n), { versions }),
      'max timestamp': await target.requestAtVersions(apis.listOffsets, request(-3n), { versions }),
      'earliest local': await target.requestAtVersions(apis.listOffsets, request(-4n), {
        versions,
      }),
      'latest tiered': await target.requestAtVersions(apis.listOffsets, request(-5n), { versions }),
      'earliest pending': await target.requestAtVersions(apis.listOffsets, request(-6n), {
        versions,
      }),
    }
  },

  'ListOffsets: sentinel and regular timestamps': async (target) => {
    await createFilledTopic(target, 'lo.times')
    await createFilledTopic(target, 'lo.gzip', 'gzip')
    await target.createTopic('lo.empty')
    await target.createTopic('lo.append', {
      configs: { 'message.timestamp.type': 'LogAppendTime' },
    })
    await target.write('lo.append', batch(['a', 'b']))
    return {
      plain: {
        ...(await lookUpSentinels(target, 'lo.times')),
        ...(await lookUpTimestamps(target, 'lo.times')),
      },
      compressed: {
        ...(await lookUpSentinels(target, 'lo.gzip')),
        ...(await lookUpTimestamps(target, 'lo.gzip')),
      },
      empty: {
        ...(await lookUpSentinels(target, 'lo.empty')),
        ...(await lookUpTimestamps(target, 'lo.empty')),
      },
      'LogAppendTime, largest': await target.request(
        apis.listOffsets,
        11,
        listOffsets('lo.append', [{ timestamp: -3n }]),
      ),
      'LogAppendTime, a time': await target.request(
        apis.listOffsets,
        11,
        listOffsets('lo.append', [{ timestamp: baseMs }]),
      ),
    }
  },

  'ListOffsets: unknown, duplicate, fenced': async (target) => {
    await createFilledTopic(target, 'lo.known')
    const send = (topic: string, partitions: Parameters<typeof listOffsets>[1]) =>
      target.request(apis.listOffsets, 7, listOffsets(topic, partitions), { isOrdered: true })
    const timestamp = -1n
    return {
      'a topic': await send('lo.none', [{ timestamp }]),
      'an invalid topic': await send('not good', [{ timestamp }]),
      'a partition': await send('lo.known', [{ timestamp, partitionIndex: 4 }]),
      'a negative partition': await send('lo.known', [{ timestamp, partitionIndex: -1 }]),
      'the current epoch': await send('lo.known', [{ timestamp, currentLeaderEpoch: 0 }]),
      'a newer epoch': await send('lo.known', [{ timestamp, currentLeaderEpoch: 3 }]),
      'an older epoch': await send('lo.known', [{ timestamp, currentLeaderEpoch: -2 }]),
      'a partition twice': await send('lo.known', [{ timestamp }, { timestamp: -2n }]),
    }
  },

  OffsetForLeaderEpoch: async (target) => {
    await createFilledTopic(target, 'epochs')
    await target.createTopic('epochs.empty')
    const send = (
      topic: string,
      fields: { leaderEpoch: number; currentLeaderEpoch?: number; partition?: number },
      version = 4,
    ) => {
      const partitions = [{ partition: 0, currentLeaderEpoch: -1, ...fields }]
      const request = { replicaId: -1, topics: [{ topic, partitions }] }
      return target.request(apis.offsetForLeaderEpoch, version, request)
    }
    return {
      'version 2': await send('epochs', { leaderEpoch: 0 }, 2),
      'version 3': await send('epochs', { leaderEpoch: 0 }, 3),
      'version 4': await send('epochs', { leaderEpoch: 0 }),
      'a future epoch': await send('epochs', { leaderEpoch: 5 }),
      'no epoch': await send('epochs', { leaderEpoch: -1 }),
      'a negative epoch': await send('epochs', { leaderEpoch: -3 }),
      'an empty log': await send('epochs.empty', { leaderEpoch: 0 }),
      'a future epoch of an empty log': await send('epochs.empty', { leaderEpoch: 2 }),
      'a current epoch': await send('epochs', { leaderEpoch: 0, currentLeaderEpoch: 0 }),
      'a newer current epoch': await send('epochs', { leaderEpoch: 0, currentLeaderEpoch: 2 }),
      'an older current epoch': await send('epochs', { leaderEpoch: 0, currentLeaderEpoch: -2 }),
      'an unknown topic': await send('epochs.none', { leaderEpoch: 0 }),
      'an unknown partition': await send('epochs', { leaderEpoch: 0, partition: 8 }),
    }
  },

  'DeleteRecords: offsets and remaining records': async (target) => {
    await createFilledTopic(target, 'dr')
    await target.createTopic('dr.empty')
    await target.createTopic('dr.kept', { configs: { 'cleanup.policy': '' } })
    await target.write('dr.kept', batch(['a', 'b']))
    const remove = (topic: string, offset: bigint, partition = 0) =>
      target.request(apis.deleteRecords, 2, deletion(topic, offset, partition))
    const read = (fetchOffset: bigint) =>
      target.request(apis.fetch, 12, fetch([{ topic: 'dr', fetchOffset }]), { isOrdered: true })
    return {
      'beyond the end': await remove('dr', 8n),
      'minus two': await remove('dr', -2n),
      'at the start': await remove('dr', 0n),
      'in the middle of a batch': await remove('dr', 3n),
      'below the start': await remove('dr', 1n),
      'version 0': await target.request(apis.deleteRecords, 0, deletion('dr', 3n)),
      'version 1': await target.request(apis.deleteRecords, 1, deletion('dr', 3n)),
      'offsets after partial deletion': await lookUpSentinels(target, 'dr'),
      'timestamps after partial deletion': await lookUpTimestamps(target, 'dr'),
      'read at the start': await read(3n),
      'read below the start': await read(2n),
      'all records': await remove('dr', -1n),
      'offsets after full deletion': await lookUpSentinels(target, 'dr'),
      'timestamps after full deletion': await lookUpTimestamps(target, 'dr'),
      'read at the end': await read(7n),
      'all records of an empty log': await remove('dr.empty', -1n),
      'beyond an empty log': await remove('dr.empty', 1n),
      'a topic without a cleanup policy': await remove('dr.kept', 1n),
      'an unknown topic': await remove('dr.none', 0n),
      'an unknown partition': await remove('dr', 0n, 5),
      'an invalid topic': await remove('not good', 0n),
    }
  },
}
