/** Makes a broker compact a fixed segment layout twice, so that the results can be compared. */
import { apis } from '@naru/protocol'
import {
  batchesOf,
  type CompressionType,
  compressionTypes,
  encodeBatch,
  type Record,
  readBatchHeader,
  recordsOf,
} from '@naru/records'
import type { BrokerDriver } from './broker-driver.ts'
import { javaTool } from './java-tools.ts'
import { alter, fetch, operations } from './requests.ts'

const hourMs = 3_600_000
const startMs = Date.UTC(2026, 0, 1)
const idleTimeoutMs = 10_000

/** Key-value pairs; a null value is a tombstone. */
type Values = readonly (readonly [key: string | null, value: string | null])[]

interface Batch {
  readonly values: Values
  readonly compression?: CompressionType
  readonly hasHeaders?: boolean
  readonly isIdempotent?: boolean
}

type Segment = readonly Batch[]

/**
 * Each round ends with an active segment, which is not compacted. The key `mark` appears once each
 * in the first, the last closed and the active segment.
 */
const rounds: readonly (readonly Segment[])[] = [
  [
    [{ values: [['mark', 'a'], ...numbered('a', 12)] }, ...everyCodec('b', 10)],
    [
      { values: numbered('c', 3), isIdempotent: true },
      { values: numbered('d', 3), isIdempotent: true, compression: 'lz4' },
      {
        values: [
          [null, 'no key'],
          ['', 'an empty key'],
          ['key-0', ''],
        ],
        hasHeaders: true,
      },
    ],
    [
      {
        values: [
          ['key-1', null],
          ['key-2', 'e'],
          ['key-3', null],
        ],
        compression: 'zstd',
      },
      {
        values: [
          ['key-3', 'after its deletion'],
          ['key-4', null],
          ['never-there', null],
        ],
      },
      { values: [['mark', 'b']], hasHeaders: true },
    ],
    [
      {
        values: [
          ['key-2', 'in the open segment'],
          ['mark', 'c'],
        ],
      },
    ],
  ],
  [
    [
      {
        values: [
          ['key-1', 'f'],
          ['key-3', null],
          ['mark', 'd'],
        ],
        isIdempotent: true,
      },
      {
        values: [
          ['key-2', 'g'],
          ['key-2', 'h'],
          ['key-2', 'i'],
        ],
        compression: 'gzip',
      },
    ],
    [
      {
        values: [
          ['key-2', 'in the open segment'],
          ['mark', 'e'],
        ],
      },
    ],
  ],
]

function numbered(value: string, keys: number): Values {
  return Array.from({ length: keys }, (_, key) => [`key-${key}`, `${value}${key}`])
}

/** One batch per codec, each with one key fewer, so that part of every batch survives. */
function everyCodec(value: string, keys: number): Batch[] {
  return compressionTypes.map((compression, index) => {
    const hasHeaders = index % 2 === 1
    return { values: numbered(`${value}-${compression}-`, keys - index), compression, hasHeaders }
  })
}

/** Writes both rounds and waits for the compaction of each. */
export async function compactTwice(
  driver: BrokerDriver,
  topic: string,
  deleteRetentionMs: number,
): Promise<void> {
  const configs = {
    'segment.ms': String(hourMs / 2),
    'retention.ms': '-1',
    'min.cleanable.dirty.ratio': '0',
    'delete.retention.ms': String(deleteRetentionMs),
  }
  await driver.createTopic(topic, { configs })
  const producerId = await newProducerId(driver)
  let baseSequence = 0
  let hours = 0
  for (const segments of rounds) {
    for (const segment of segments) {
      const timestamp = BigInt(startMs + hours++ * hourMs)
      for (const batch of segment) {
        const records = batch.values.map((entry) => recordOf(entry, timestamp, batch.hasHeaders))
        const producer = { producerId, producerEpoch: 0, baseSequence }
        const { compression = 'none', isIdempotent = false } = batch
        const options = { compression, ...(isIdempotent ? producer : {}) }
        await driver.write(topic, encodeBatch(records, options))
        if (isIdempotent) baseSequence += records.length
      }
    }
    // Enable compaction only now, so that the first round is cleaned in a single pass.
    const change = alter(topic, [['cleanup.policy', operations.set, 'compact']])
    await driver.requestRaw(apis.incrementalAlterConfigs, 1, change)
    await driver.until(`${topic} is compacted`, async () => {
      return (await countMarks(driver, topic)) === 2 ? true : undefined
    })
  }
}

function recordOf(
  [key, value]: Values[number],
  timestamp: bigint,
  hasHeaders: boolean | undefined,
): Record {
  const headers = [
    { key: 'of', value: Buffer.from(`${key}`) },
    { key: 'nothing', value: null },
  ]
  return {
    key: key === null ? null : Buffer.from(key),
    value: value === null ? null : Buffer.from(value),
    headers: hasHeaders === true ? headers : [],
    timestamp,
  }
}

function newProducerId(driver: BrokerDriver): Promise<bigint> {
  // A Kafka broker allocates its first producer id block on the first request.
  return driver.until('a producer id is allocated', async () => {
    const request = { transactionalId: null, transactionTimeoutMs: 60_000 }
    const noProducer = { producerId: -1n, producerEpoch: -1 }
    const response = await driver.requestRaw(apis.initProducerId, 4, { ...request, ...noProducer })
    return response.errorCode === 0 ? response.producerId : undefined
  })
}

/** Fetches in a loop, because a response covers at most one segment. */
async function countMarks(driver: BrokerDriver, topic: string): Promise<number> {
  let marks = 0
  for (let fetchOffset = 0n; ;) {
    const { responses } = await driver.requestRaw(apis.fetch, 12, fetch([{ topic, fetchOffset }]))
    const batches = [...batchesOf(responses[0]?.partitions[0]?.records ?? Buffer.alloc(0))]
    const last = batches.at(-1)
    if (last === undefined) return marks
    const records = batches.flatMap((batch) => [...recordsOf(batch)])
    marks += records.filter(({ key }) => key?.toString() === 'mark').length
    fetchOffset = readBatchHeader(last).lastOffset + 1n
  }
}

/**
 * Returns the output of Kafka's console consumer, one line per record. Stops after `count` records
 * if given, otherwise when idle.
 */
export async function consoleConsumerOutput(
  bootstrap: string,
  topic: string,
  count?: number,
): Promise<readonly string[]> {
  const formatArgs = ['timestamp', 'offset', 'headers', 'key'].flatMap((field) => [
    '--formatter-property',
    `print.${field}=true`,
  ])
  const sourceArgs = ['--topic', topic, '--partition', '0', '--offset', 'earliest']
  const limitArgs = ['--timeout-ms', String(idleTimeoutMs)]
  if (count !== undefined) limitArgs.push('--max-messages', String(count))
  const args = ['--bootstrap-server', bootstrap, ...sourceArgs, ...limitArgs, ...formatArgs]
  return (await javaTool('console-consumer', args)).trimEnd().split('\n')
}
