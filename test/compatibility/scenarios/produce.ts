/** Produce scenarios. */
import { zeroTopicId } from '@naru/model'
import { apis } from '@naru/protocol'
import { type BatchOptions, compress, encodeBatch } from '@naru/records'
import type { BrokerDriver, Scenarios } from '../../support/broker-driver.ts'
import { baseMs, batch, fetch, produce, record, tamper } from '../../support/requests.ts'

const headerOffsets = {
  attributes: 21,
  lastOffsetDelta: 23,
  baseTimestamp: 27,
  maxTimestamp: 35,
  count: 57,
}
const unknownId = 'AAAAAAAAAAAAAAAAAAAAEA'
const now = () => BigInt(Date.now())

/** Returns a function that produces one batch to partition 0. */
function appender(target: BrokerDriver, topic: string, version = 9) {
  return (records: Buffer | null) =>
    target.request(apis.produce, version, produce([{ topic, records }]))
}

function stored(target: BrokerDriver, topic: string, version = 12) {
  return target.request(apis.fetch, version, fetch([{ topic }]))
}

/** A batch whose header declares `codec`, with an arbitrary payload. */
function batchWithPayload(codec: number, content: Buffer): Buffer {
  const header = batch(['x']).subarray(0, 61)
  const batchBytes = Buffer.concat([header, content])
  return tamper(batchBytes, (bytes) => {
    bytes.writeInt32BE(bytes.length - 12, 8)
    bytes.writeInt16BE(codec, headerOffsets.attributes)
  })
}

export const produceScenarios: Scenarios = {
  'Produce: every version, and the stored records': async (target) => {
    const topicId = await target.createTopic('p.versions')
    const versions = Array.from({ length: 11 }, (_, index) => index + 3)
    const responses = await target.requestAtVersions(
      apis.produce,
      produce([{ topic: 'p.versions', topicId, records: batch(['one', 'two']) }]),
      { versions },
    )
    return { ...responses, stored: await stored(target, 'p.versions') }
  },

  'Produce: unknown topics, ids and partitions': async (target) => {
    const topicId = await target.createTopic('p.known')
    const records = batch(['one'])
    return {
      'a topic': await target.requestAtVersions(
        apis.produce,
        produce([{ topic: 'p.none', records }]),
        {
          versions: [3, 8, 12],
        },
      ),
      'an invalid topic': await target.request(
        apis.produce,
        9,
        produce([{ topic: 'not good', records }]),
      ),
      'a partition': await target.request(
        apis.produce,
        9,
        produce([{ topic: 'p.known', partition: 5, records }]),
      ),
      'a negative partition': await target.request(
        apis.produce,
        9,
        produce([{ topic: 'p.known', partition: -1, records }]),
      ),
      'a topic id': await target.request(
        apis.produce,
        13,
        produce([{ topicId: unknownId, records }]),
      ),
      'no topic id': await target.request(
        apis.produce,
        13,
        produce([{ topicId: zeroTopicId, records }]),
      ),
      'a partition of a topic id': await target.request(
        apis.produce,
        13,
        produce([{ topicId, partition: 5, records }]),
      ),
      'known and unknown': await target.request(
        apis.produce,
        9,
        produce([
          { topic: 'p.known', records },
          { topic: 'p.none', records },
        ]),
      ),
    }
  },

  'Produce: no topics': async (target) => {
    await using connection = target.connect()
    await connection.send(apis.produce, 9, produce([]))
    return { 'is acknowledged': Buffer.isBuffer(await connection.nextFrame()) }
  },

  'Produce: acks': async (target) => {
    await target.createTopic('p.acks')
    const send = (acks: number, topic = 'p.acks') =>
      target.request(apis.produce, 9, produce([{ topic, records: batch(['one']) }], { acks }))
    const responses = {
      all: await send(-1),
      leader: await send(1),
      seven: await send(7),
      'minus two': await send(-2),
      'seven, and an unknown topic': await send(7, 'p.none'),
    }
    await using connection = target.connect()
    const records = batch(['one'])
    await connection.send(apis.produce, 9, produce([{ topic: 'p.acks', records }], { acks: 0 }))
    await connection.send(apis.produce, 9, produce([{ topic: 'p.acks', records }], { acks: 1 }))
    const next = target.normalize(await connection.receive(apis.produce, 9))
    await connection.send(apis.produce, 9, produce([{ topic: 'p.none', records }], { acks: 0 }))
    const rejected = await connection.nextFrame()
    return { ...responses, 'acks=0, then acks=1': next, 'acks=0, rejected': rejected }
  },

  'Produce: malformed batches': async (target) => {
    await target.createTopic('p.broken')
    const append = appender(target, 'p.broken')
    const valid = batch(['one', 'two'])
    const corrupt = Buffer.from(valid)
    corrupt[70] = (corrupt[70] as number) ^ 1
    const tampered = (change: (bytes: Buffer) => void) => append(tamper(valid, change))
    return {
      empty: await append(Buffer.alloc(0)),
      'a few bytes': await append(valid.subarray(0, 10)),
      'truncated in the header': await append(valid.subarray(0, 40)),
      'truncated at the end': await append(valid.subarray(0, valid.length - 1)),
      'two batches': await append(Buffer.concat([valid, valid])),
      'a wrong checksum': await append(corrupt),
      'magic 0': await tampered((bytes) => bytes.writeInt8(0, 16)),
      'magic 1': await tampered((bytes) => bytes.writeInt8(1, 16)),
      'magic 3': await tampered((bytes) => bytes.writeInt8(3, 16)),
      'magic -1': await tampered((bytes) => bytes.writeInt8(-1, 16)),
      'a tiny length': await tampered((bytes) => bytes.writeInt32BE(5, 8)),
      'a length below the header': await tampered((bytes) => bytes.writeInt32BE(30, 8)),
      'a negative length': await tampered((bytes) => bytes.writeInt32BE(-1, 8)),
      'a base offset': await tampered((bytes) => bytes.writeBigInt64BE(5n, 0)),
      'a leader epoch': await tampered((bytes) => bytes.writeInt32BE(5, 12)),
      'no records': await tampered((bytes) => {
        bytes.writeInt32BE(-1, headerOffsets.lastOffsetDelta)
        bytes.writeInt32BE(0, headerOffsets.count)
      }),
      'record count too low': await tampered((bytes) => bytes.writeInt32BE(1, headerOffsets.count)),
      'record count too high': await tampered((bytes) =>
        bytes.writeInt32BE(3, headerOffsets.count),
      ),
      'count and last offset delta too low': await tampered((bytes) => {
        bytes.writeInt32BE(0, headerOffsets.lastOffsetDelta)
        bytes.writeInt32BE(1, headerOffsets.count)
      }),
      'count and last offset delta too high': await tampered((bytes) => {
        bytes.writeInt32BE(2, headerOffsets.lastOffsetDelta)
        bytes.writeInt32BE(3, headerOffsets.count)
      }),
      'a record with a wrong length': await tampered((bytes) => {
        bytes[61] = (bytes[61] as number) + 2
      }),
      'a record with a wrong offset': await tampered((bytes) => {
        bytes[64] = 4
      }),
      'a control batch': await tampered((bytes) =>
        bytes.writeInt16BE(32, headerOffsets.attributes),
      ),
      'an unused attribute bit': await tampered((bytes) =>
        bytes.writeInt16BE(128, headerOffsets.attributes),
      ),
      'a delete horizon': await tampered((bytes) =>
        bytes.writeInt16BE(64, headerOffsets.attributes),
      ),
      'a producer without a sequence': await append(batch(['one'], { producerId: 900n })),
      'version 3': await appender(target, 'p.broken', 3)(Buffer.alloc(0)),
      stored: await stored(target, 'p.broken'),
    }
  },

  'Produce: compression': async (target) => {
    await target.createTopic('p.codecs')
    const append = appender(target, 'p.codecs')
    const garbage = Buffer.from('this is not compressed at all')
    const zstd = batch(['one'], { compression: 'zstd' })
    const responses: { [label: string]: unknown } = {}
    for (const compression of ['gzip', 'snappy', 'lz4', 'zstd'] as const) {
      responses[compression] = await append(batch(['one', 'two'], { compression }))
      responses[`${compression} truncated`] = await append(
        batchWithPayload(
          ['none', 'gzip', 'snappy', 'lz4', 'zstd'].indexOf(compression),
          compress(compression, Buffer.alloc(200, 'x')).subarray(0, 12),
        ),
      )
      responses[`${compression} of invalid records`] = await append(
        batchWithPayload(
          ['none', 'gzip', 'snappy', 'lz4', 'zstd'].indexOf(compression),
          compress(compression, garbage),
        ),
      )
    }
    for (const codec of [1, 2, 3, 4]) {
      responses[`codec ${codec}, but garbage`] = await append(batchWithPayload(codec, garbage))
    }
    responses['codec 5'] = await append(batchWithPayload(5, garbage))
    responses['zstd in version 6'] = await appender(target, 'p.codecs', 6)(zstd)
    responses['zstd in version 7'] = await appender(target, 'p.codecs', 7)(zstd)
    responses['stored'] = await stored(target, 'p.codecs')
    return responses
  },

  'Produce: recompression to the topic codec': async (target) => {
    await target.createTopic('p.gzip', { configs: { 'compression.type': 'gzip' } })
    await target.createTopic('p.plain', {
      configs: { 'compression.type': 'uncompressed', 'max.message.bytes': '2000' },
    })
    const bomb = encodeBatch([record('x'.repeat(5_000))], { compression: 'gzip' })
    const responses = {
      'zstd to gzip': await appender(target, 'p.gzip')(batch(['one'], { compression: 'zstd' })),
      'none to gzip': await appender(target, 'p.gzip')(batch(['one', 'two'])),
      'gzip to none': await appender(target, 'p.plain')(batch(['one'], { compression: 'gzip' })),
      'gzip to none, then too large': await appender(target, 'p.plain')(bomb),
    }
    return {
      ...responses,
      gzip: await stored(target, 'p.gzip'),
      plain: await stored(target, 'p.plain'),
    }
  },

  'Produce: sizes': async (target) => {
    const limits = { 'max.message.bytes': '1000' }
    await target.createTopic('p.small', { configs: limits })
    await target.createTopic('p.segment', {
      configs: { 'segment.bytes': '1048576', 'max.message.bytes': '3000000' },
    })
    const sized = (bytes: number) => encodeBatch([record('x'.repeat(bytes))])
    const exactly = (bytes: number) => {
      const overhead = sized(bytes).length - bytes
      return sized(bytes - overhead)
    }
    return {
      'just fits': await appender(target, 'p.small')(exactly(1_000)),
      'one byte more': await appender(target, 'p.small')(exactly(1_001)),
      'too large and corrupt': await appender(
        target,
        'p.small',
      )(Buffer.concat([sized(5_000).subarray(0, 17), Buffer.alloc(4), sized(5_000).subarray(21)])),
      'larger than a segment': await appender(target, 'p.segment')(sized(2_000_000)),
      'version 3': await appender(target, 'p.small', 3)(exactly(1_001)),
    }
  },

  'Produce: the size of decompressed records': async (target) => {
    const configs = { 'max.decompressed.message.bytes': '1000' }
    await target.createTopic('p.decompressed', { configs })
    // The other fields of such a record take 7 bytes.
    const append = (compression: 'none' | 'gzip', ...sizes: number[]) => {
      const records = sizes.map((size) => record('x'.repeat(size - 7)))
      return appender(target, 'p.decompressed')(encodeBatch(records, { compression }))
    }
    return {
      'just fit': await append('gzip', 1_000, 1_000),
      'one byte more': await append('gzip', 100, 1_001),
      streamed: await append('gzip', 20_000_000),
      uncompressed: await append('none', 2_000),
    }
  },

  'Produce: timestamps': async (target) => {
    const bounds = {
      'message.timestamp.before.max.ms': '7200000',
      'message.timestamp.after.max.ms': '1000000',
    }
    await target.createTopic('p.bounded', { configs: bounds })
    await target.createTopic('p.free')
    await target.createTopic('p.1970')
    const times = (...timestamps: bigint[]) =>
      encodeBatch(timestamps.map((timestamp, index) => record(`r${index}`, { timestamp })))
    const old = now() - 8_000_000n
    const future = now() + 2_000_000n
    const bounded = appender(target, 'p.bounded')
    const unbounded = appender(target, 'p.free')
    return {
      none: await bounded(times(-1n)),
      'in bounds': await bounded(times(baseMs, baseMs + 1n)),
      'too old': await bounded(times(old)),
      'too old in the middle': await bounded(times(baseMs, old, baseMs, old)),
      'too far ahead': await bounded(times(future)),
      'too far ahead at the end': await bounded(times(baseMs, future)),
      'too far ahead, compressed': await bounded(
        encodeBatch([record('r', { timestamp: future })], { compression: 'gzip' }),
      ),
      'two hours ahead of a default topic': await unbounded(times(now() + 7_200_000n)),
      'of the year 1970': await appender(target, 'p.1970')(times(5n)),
      'a wrong max timestamp': await unbounded(
        tamper(times(baseMs, baseMs + 5n), (bytes) =>
          bytes.writeBigInt64BE(baseMs + 60_000n, headerOffsets.maxTimestamp),
        ),
      ),
      'a wrong max timestamp, compressed': await unbounded(
        tamper(batch(['one', 'two'], { compression: 'gzip' }), (bytes) =>
          bytes.writeBigInt64BE(baseMs + 60_000n, headerOffsets.maxTimestamp),
        ),
      ),
      'marked as LogAppendTime by the client': await unbounded(
        tamper(times(baseMs, baseMs + 5n), (bytes) =>
          bytes.writeInt16BE(8, headerOffsets.attributes),
        ),
      ),
      'version 7': await appender(target, 'p.bounded', 7)(times(future)),
      stored: await stored(target, 'p.free'),
    }
  },

  'Produce: LogAppendTime': async (target) => {
    await target.createTopic('p.append', { configs: { 'message.timestamp.type': 'LogAppendTime' } })
    const append = appender(target, 'p.append')
    const options = { producerId: 800n, producerEpoch: 0, baseSequence: 0 }
    return {
      plain: await append(batch(['one', 'two'])),
      compressed: await append(batch(['one', 'two'], { compression: 'lz4' })),
      'far ahead': await append(encodeBatch([record('r', { timestamp: now() + 10_000_000n })])),
      'marked by the client': await append(
        tamper(batch(['one']), (bytes) => bytes.writeInt16BE(8, headerOffsets.attributes)),
      ),
      idempotent: await append(batch(['one'], options)),
      'a duplicate': await append(batch(['one'], options)),
      stored: await stored(target, 'p.append'),
    }
  },

  'Produce: idempotent producers': async (target) => {
    await target.createTopic('p.idempotent')
    const append = appender(target, 'p.idempotent')
    const appendAs = (producerId: bigint, baseSequence: number, fields: BatchOptions = {}) =>
      append(batch(['one', 'two'], { producerId, producerEpoch: 0, baseSequence, ...fields }))
    const responses: { [label: string]: unknown } = {}
    for (let sequence = 0; sequence < 14; sequence += 2) {
      responses[`sequence ${sequence}`] = await appendAs(700n, sequence)
    }
    return {
      ...responses,
      'duplicate of the last batch': await appendAs(700n, 12),
      'duplicate of the fifth-last batch': await appendAs(700n, 4),
      'duplicate of the sixth-last batch': await appendAs(700n, 2),
      'a gap': await appendAs(700n, 20),
      'overlap with the last batch': await appendAs(700n, 13),
      'a newer epoch, not from zero': await appendAs(700n, 5, { producerEpoch: 1 }),
      'a newer epoch': await appendAs(700n, 0, { producerEpoch: 1 }),
      'an older epoch': await appendAs(700n, 14, { producerEpoch: 0 }),
      'an older epoch again': await appendAs(700n, 12, { producerEpoch: 0 }),
      'a negative epoch': await appendAs(700n, 2, { producerEpoch: -1 }),
      'an unknown producer, not from zero': await appendAs(701n, 50),
      'the next batch of that producer': await appendAs(701n, 52),
      'the maximum sequence': await appendAs(702n, 2147483646),
      'wraparound to zero': await appendAs(702n, 0),
      'wraparound within a batch': await appendAs(703n, 2147483647),
      'the batch after the wraparound': await appendAs(703n, 1),
      'a negative sequence': await appendAs(704n, -5),
      'an unknown producer with a negative epoch': await appendAs(705n, 0, { producerEpoch: -1 }),
    }
  },

  'Produce: a partition twice in one request': async (target) => {
    await target.createTopic('p.twice', { numPartitions: 2 })
    const part = (partition: number, value: string) => ({
      topic: 'p.twice',
      partition,
      records: batch([value]),
    })
    return {
      'two partitions of a topic': await target.request(
        apis.produce,
        9,
        produce([part(0, 'one'), part(1, 'two')]),
      ),
      'a partition twice': await target.request(
        apis.produce,
        9,
        produce([part(0, 'three'), part(0, 'four')]),
      ),
      stored: await stored(target, 'p.twice'),
    }
  },

  'Produce: internal topics': async (target) => {
    const send = (topic: string) => appender(target, topic)(batch(['one']))
    return { unknown: await send('__consumer_offsets'), metadata: await send('__cluster_metadata') }
  },
}
