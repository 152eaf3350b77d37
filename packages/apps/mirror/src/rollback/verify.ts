/**
 * Compares the records that a rollback has appended since the fork (fork.ts) with their originals.
 */
import type { Client } from '@naru/client'
import type { StoredRecord } from '@naru/records'
import type { Run } from '../copy/offset-runs.ts'
import type { MirroredPartition } from '../copy/strategy.ts'
import { committedIn, isSameRecord, offsetOf } from '../logs.ts'
import type { Mirror } from '../mirror.ts'
import { type Checkpoint, checkpointOf, type Fork, forkOf, partitionKey } from '../store.ts'
import { hasLogAppendTime, hasPolicy } from '../sync/topic-configs.ts'
import { describeForeignRecords, foreignRecordsOf } from './foreign-records.ts'
import { pagesBackTo } from './offset-map.ts'
import { pageReader } from './offset-pages.ts'

const isolationLevel = 'read_committed'

/** Throws at the first difference, and if either cluster has records that the other never gets. */
export async function verifyRollback(
  mirror: Mirror,
  { link, partition }: MirroredPartition,
  signal: AbortSignal,
  onMatch: () => void,
): Promise<void> {
  const { context } = mirror
  const [naru, kafka] = [
    (await mirror.source()).withSignal(signal),
    context.target.withSignal(signal),
  ]
  const at = { topic: link.topic, partition }
  const startOf = async (client: Client) => Number(await offsetOf(client, at, 'earliest'))
  const checkpoint = checkpointOf(context.store, link, partition) as Checkpoint
  const stableEnd = await offsetOf(kafka, at, 'latest', isolationLevel)
  const configs = await kafka.admin.describeTopicConfigs(link.topic)
  const isRestamped = hasLogAppendTime(configs)
  const compare = async (runs: readonly Run[], range: [number, number]) => {
    await using copies = committedIn(kafka, at, [runs[0]?.[1] ?? 0, Number(stableEnd)])
    let copy: StoredRecord | undefined
    let start = 0
    for await (const original of committedIn(naru, at, range)) {
      const subject = `The record at source offset ${original.offset}`
      const run = runs.findLast(([first]) => first <= original.offset)
      if (run === undefined || original.offset >= run[0] + run[2])
        throw new Error(`${subject} was not copied`)
      const offset = original.offset + BigInt(run[1] - run[0])
      if (offset >= stableEnd) return
      while (copy === undefined || copy.offset < offset) {
        copy = (await copies.next()).value
        if (copy === undefined) break
      }
      if (copy?.offset === offset) {
        const { timestamp } = isRestamped ? copy : original
        if (!isSameRecord({ ...original, timestamp }, copy))
          throw new Error(`${subject} differs from its copy`)
        onMatch()
      } else if (!hasPolicy(configs, 'compact') && offset >= start) {
        start = await startOf(kafka)
        if (offset >= start) throw new Error(`${subject} is missing on the target`)
      }
    }
  }
  const from = Math.max((forkOf(link, partition) as Fork).source, await startOf(naru))
  const read = pageReader(context, partitionKey(link, partition))
  let to = checkpoint.offset
  for await (const runs of pagesBackTo(checkpoint, from, read)) {
    const [first] = runs[0] as Run
    await compare(runs, [first, to])
    to = first
  }
  await compare([], [from, to])
  if (link.isPromoted)
    await compare(
      [],
      [checkpoint.offset, Number(await offsetOf(naru, at, 'latest', isolationLevel))],
    )
  const foreign = await foreignRecordsOf(context, { link, partition, stableEnd }, signal)
  if (foreign.count > 0) throw new Error(describeForeignRecords(at, foreign))
}
