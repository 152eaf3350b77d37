// Apache Kafka and Naru compact the same records; Kafka's console consumer must see the same
// survivors at the same offsets. Kafka is slow to start, so its result is a golden file;
// NARU_RECORD_KAFKA=1 regenerates it.
import { readFileSync, writeFileSync } from 'node:fs'
import { beforeAll, describe, expect, it } from 'vitest'
import { ApacheKafka } from '../support/apache-kafka.ts'
import { BrokerDriver } from '../support/broker-driver.ts'
import { BrokerProcess } from '../support/broker-process.ts'
import { compactTwice, consoleConsumerOutput } from '../support/compacted-topic.ts'
import { hasJavaTools } from '../support/java-tools.ts'

type RetainedRecords = { readonly [topic: string]: readonly string[] }

const file = new URL('compacted-by-kafka.json', import.meta.url)
const settings = ['log.cleaner.backoff.ms=100']
/** `delete.retention.ms` of each topic. */
const topics = { 'tombstones-stay': 86_400_000, 'tombstones-go': 0 }

async function retainedBy(
  bootstrap: string,
  expected: RetainedRecords = {},
): Promise<RetainedRecords> {
  const retained = Object.entries(topics).map(async ([topic, deleteRetentionMs]) => {
    await using target = new BrokerDriver(bootstrap)
    await compactTwice(target, topic, deleteRetentionMs)
    return [topic, await consoleConsumerOutput(bootstrap, topic, expected[topic]?.length)] as const
  })
  return Object.fromEntries(await Promise.all(retained))
}

describe.skipIf(!hasJavaTools())('compaction', () => {
  beforeAll(async () => {
    if (process.env['NARU_RECORD_KAFKA'] === undefined) return
    await using kafka = await ApacheKafka.start(settings)
    writeFileSync(file, `${JSON.stringify(await retainedBy(kafka.bootstrap), null, 2)}\n`)
  })

  it('retains the same records as Apache Kafka', async () => {
    const expected: RetainedRecords = JSON.parse(readFileSync(file, 'utf8'))
    await using naru = await BrokerProcess.start(settings)
    expect(await retainedBy(naru.bootstrap, expected)).toEqual(expected)
  })
})
