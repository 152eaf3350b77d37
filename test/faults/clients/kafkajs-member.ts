/**
 * A kafkajs group member that consumes, commits and prints operation lines. It leaves the group
 * when stdin closes.
 *
 * Usage: node kafkajs-member.ts BOOTSTRAP TOPIC CLIENT GROUP SESSION-MS
 */
import { once } from 'node:events'
import { type EachBatchPayload, Kafka, logLevel } from 'kafkajs'
import type { OperationLine } from '../checker/operation-log.ts'

async function main([
  bootstrap = '',
  topic = '',
  client = '',
  group = '',
  sessionTimeoutMs,
]: string[]) {
  const kafka = new Kafka({
    clientId: client,
    brokers: bootstrap.split(','),
    logLevel: logLevel.NOTHING,
  })
  const session = { sessionTimeout: Number(sessionTimeoutMs), heartbeatInterval: 500 }
  const consumer = kafka.consumer({ groupId: group, ...session, maxWaitTimeInMs: 100 })
  let generation = {}

  const onAssigned = (partitions: readonly number[]) => {
    generation = {}
    void emit({ kind: 'assign', client, group, partitions, atMs: Date.now() })
  }
  consumer.on('consumer.group_join', ({ payload }) =>
    onAssigned(payload.memberAssignment[topic] ?? []),
  )
  consumer.on('consumer.rebalancing', () => onAssigned([]))
  consumer.on('consumer.crash', ({ payload: { error, restart } }) => {
    console.error(error)
    if (!restart) process.exit(1)
  })

  const eachBatch = async ({ batch, commitOffsetsIfNecessary }: EachBatchPayload) => {
    const { partition, messages } = batch
    const pollGeneration = generation
    const records = messages.map(({ offset, value }) => [Number(offset), `${value}`] as const)
    await emit({ kind: 'poll', client, group, partition, endMs: Date.now(), records })
    // A rebalance may have happened during the await.
    if (pollGeneration !== generation) return
    const beginMs = Date.now()
    const offset = Number(batch.lastOffset()) + 1
    const fields = { client, group, partition, offset }
    await emit({ kind: 'commit', ...fields, atMs: beginMs })
    const partitions = [{ partition, offset: String(offset) }]
    await commitOffsetsIfNecessary({ topics: [{ topic, partitions }] })
    await emit({ kind: 'committed', ...fields, beginMs, endMs: Date.now() })
  }

  await consumer.connect()
  await consumer.subscribe({ topic, fromBeginning: true })
  await consumer.run({ autoCommit: false, eachBatch })
  await once(process.stdin.resume(), 'end')
  await consumer.disconnect()
  // kafkajs may leak the timers of lost connections.
  process.exit()
}

/** Resolves once the line is flushed, so that it survives a kill of this process. */
function emit(line: OperationLine): Promise<unknown> {
  return new Promise((resolve) => process.stdout.write(`${JSON.stringify(line)}\n`, resolve))
}

await main(process.argv.slice(2))
