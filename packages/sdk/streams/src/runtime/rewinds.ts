/**
 * Releases up to 3ba5e85d3 copied an input that had grown to a *regrouped* topic, which is no
 * longer read. Its unprocessed records are read from the input again instead, so that they keep
 * their place before the later records of their partition. See processor/replay.ts.
 */
import { min } from '@naru/base'
import { Origins } from '../processor/origins.ts'
import type { TaskOffset } from '../processor/ports.ts'
import { encodeReplay } from '../processor/replay.ts'
import type { SingleRecord } from '../processor/single-record.ts'
import { withPartitionTime } from '../processor/watermarks.ts'

/** Leaves half of the offset metadata to its other fields. */
const maxFieldLength = 2000

interface Backlog {
  readonly starts: Map<number, bigint>
  readonly keyless: bigint[]
  /** The first unprocessed record, and the time that its partition had there. */
  offset: bigint
  time: number
}

/** Finds where the partitions of one input must continue. */
export class Rewinds {
  readonly #input: string
  readonly #regroupedCount: number
  readonly #origins: Origins
  /** By input partition. */
  readonly #backlogs = new Map<number, Backlog>()
  #isComplete = true

  constructor(input: string, regroupedCount: number) {
    this.#input = input
    this.#regroupedCount = regroupedCount
    this.#origins = new Origins([input])
  }

  /** Takes an unprocessed record of a partition of the regrouped topic. */
  add(partition: number, record: SingleRecord): void {
    const origin = this.#origins.positionOf(record)
    this.#isComplete &&= origin !== undefined
    if (origin === undefined) return
    const { offset } = origin
    const time = Math.floor(record.mergeTime ?? -1)
    const empty: Backlog = { starts: new Map(), keyless: [], offset, time }
    const backlog = this.#backlogs.getOrInsert(origin.partition, empty)
    if (offset < backlog.offset) Object.assign(backlog, { offset, time })
    if (record.key !== null)
      backlog.starts.set(partition, min(offset, backlog.starts.get(partition) ?? offset))
    else if (backlog.keyless.length < maxFieldLength) backlog.keyless.push(offset)
  }

  /** The offsets that replace `committed` ones. Undefined if a replay cannot cover the records. */
  offsets(committed: readonly TaskOffset[]): TaskOffset[] | undefined {
    const topic = this.#input
    const offsets: TaskOffset[] = []
    for (const [partition, { starts, keyless, offset, time }] of this.#backlogs) {
      const former = committed.find((at) => at.topic === topic && at.partition === partition)
      // At least once, a record can have been copied without a commit. It is read again anyway.
      if (former === undefined || former.offset <= offset) continue
      const end = former.offset
      const field = encodeReplay({
        end,
        starts: Array.from({ length: this.#regroupedCount }, (_, at) =>
          min(end, starts.get(at) ?? end),
        ),
        keyless: keyless.filter((it) => it < end),
      })
      if (field.length > maxFieldLength || keyless.length === maxFieldLength) return undefined
      const metadata = withPartitionTime(former.metadata, time) + field
      offsets.push({ topic, partition, offset, metadata })
    }
    return this.#isComplete ? offsets : undefined
  }
}

export const withRewinds = (committed: readonly TaskOffset[], rewinds: readonly TaskOffset[]) =>
  committed.map(
    (at) => rewinds.find((it) => it.topic === at.topic && it.partition === at.partition) ?? at,
  )
