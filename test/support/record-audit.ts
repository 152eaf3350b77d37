/** Checks a topic's final contents against the acknowledgements that its producer received. */
import { connect } from '@naru/client'
import type { AckRecorder } from './ack-recorder.ts'

type RecordedAcks = Awaited<ReturnType<AckRecorder['stop']>>

/**
 * Reports lost, duplicated and reordered records. The recorder's producer is idempotent and numbers
 * its records consecutively, so each value must equal its offset.
 */
export async function auditRecords(
  bootstrap: string,
  topic: string,
  { byPartition, failures }: RecordedAcks,
): Promise<string[]> {
  const problems = failures.map((failure) => `a send failed: ${failure}`)
  await using reader = await connect(bootstrap, { retryTimeoutMs: 30_000 })
  for (const [partition, acknowledged] of byPartition.entries()) {
    const stored: number[] = []
    const options = { from: 'earliest', partitions: [partition], untilEnd: true } as const
    for await (const record of reader.consume(topic, options)) {
      const location = `${topic}/${partition}@${record.offset}`
      if (record.offset !== BigInt(stored.length)) problems.push(`${location} follows a gap`)
      if (Number(record.value) !== stored.length)
        problems.push(`${location} has value ${record.value}, expected ${stored.length}`)
      stored.push(Number(record.value))
    }
    const lost = acknowledged.filter(({ value, offset }) => stored[Number(offset)] !== value)
    if (lost.length > 0) {
      problems.push(
        `${topic}/${partition} lost ${lost.length} records, starting at offset ${lost[0]?.offset}`,
      )
    }
  }
  return problems
}
